import type { Finding } from '../../../api/external.ts';
import { formatCount } from '../../../base/units.ts';
import { inLine } from '../../core/output.ts';

export const countBlockers = (findings: readonly Finding[]): number =>
  findings.filter(({ level }) => level === 'blocker').length;

/** The findings with their fixes, and then the next steps unless a finding is a blocker. */
export function findingLines(findings: readonly Finding[], nextSteps: () => string): readonly string[] {
  const blockers = countBlockers(findings);
  return [
    ...findings.flatMap(({ level, code, message, fix }) => [
      inLine(`${level} ${code}: ${message}`),
      inLine(`  fix: ${fix}`),
    ]),
    ...(findings.length > 0 ? [''] : []),
    blockers > 0
      ? `Fix ${formatCount(blockers, 'blocker')} and run this command again. Nothing was changed.`
      : nextSteps(),
  ];
}
