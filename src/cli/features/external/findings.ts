/** The end of `belay adopt` and `belay migrate`. */
import { type Finding, withLevel } from '../../../base/findings.ts';
import { formatCount } from '../../../base/units.ts';
import type { Context } from '../../core/context.ts';
import { fixLines } from '../../core/display/findings.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { inLine } from '../../core/output.ts';

/** Prints the summary, the findings and the next steps, unless the output is JSON. Exits with 4 if there is a blocker. */
export function reportFindings(
  { terminal, output, quiet }: Context,
  summary: readonly string[],
  findings: readonly Finding[],
  nextSteps: () => string,
): void {
  const blockers = withLevel(findings, 'blocker').length;
  if (output !== 'json' && (!quiet || blockers > 0)) {
    const lines = [
      ...summary,
      ...findings.flatMap((one) => [inLine(`${one.level} ${one.code}: ${one.message}`), ...fixLines(one, 2)]),
      ...(findings.length > 0 ? [''] : []),
      blockers > 0
        ? `Fix ${formatCount(blockers, 'blocker')} and run this command again. Nothing was changed.`
        : nextSteps(),
    ];
    terminal.err(lines.join('\n'));
  }
  if (blockers > 0) throw new Exit(EXIT.refused);
}
