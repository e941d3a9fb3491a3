/** Groups the checklist's findings by their fix, so that each command is shown once. */
import type { ProductionCheck } from '../../api/production.ts';

export interface Fix {
  readonly messages: readonly string[];
  readonly descriptions: readonly string[];
  readonly command?: string;
  /** In place of the command: the earlier check that shows it. */
  readonly shownUnder?: string;
}

/** By the id of the check. */
export function fixesOf(checks: readonly ProductionCheck[]): ReadonlyMap<string, readonly Fix[]> {
  const firstWith = (command: string): string | undefined =>
    checks.find(({ findings }) => findings.some((finding) => finding.command === command))?.id;
  const fixes = ({ id, findings }: ProductionCheck): readonly Fix[] =>
    [...Map.groupBy(findings, ({ command, fix }) => command ?? fix).values()].map((same) => {
      const command = same[0]?.command;
      const first = command && firstWith(command);
      return {
        messages: [...new Set(same.map(({ message }) => message))],
        descriptions: [...new Set(same.map(({ fix }) => fix))],
        ...(first === id ? { command } : { shownUnder: first }),
      };
    });
  return new Map(checks.map((check) => [check.id, fixes(check)]));
}
