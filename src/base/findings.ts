/** The record of what a check has found, for `belay doctor`, the production checklist, discovery and the self-test. */

export type Level = 'blocker' | 'warning' | 'ok' | 'skipped';

export interface Finding {
  readonly level: Level;
  /** Names the check or the cause. */
  readonly code: string;
  readonly message: string;
  readonly fix?: string | undefined;
  /** A shell command for the fix. */
  readonly command?: string | undefined;
}

/** The result type keeps the level and the presence of a fix, because some APIs promise both. */
const atLevel =
  <L extends Level>(level: L) =>
  <Fix extends string | undefined = undefined>(code: string, message: string, fix?: Fix) => ({
    level,
    code,
    message,
    fix: fix as Fix,
  });

export const blocker = atLevel('blocker');
export const warning = atLevel('warning');
export const passed = atLevel('ok');
export const skipped = atLevel('skipped');

export const withLevel = <T extends { readonly level: string }>(
  findings: readonly T[],
  wanted: Level,
): readonly T[] => findings.filter(({ level }) => level === wanted);

export const hasBlocker = (findings: readonly Finding[]): boolean =>
  withLevel(findings, 'blocker').length > 0;

/** The levels as the production checklist and the self-test report them. */
export const RESULTS = { blocker: 'failed', warning: 'warning', ok: 'passed', skipped: 'skipped' } as const;

export function resultOf(findings: readonly Finding[]): 'failed' | 'warning' | 'passed' {
  if (hasBlocker(findings)) return 'failed';
  return withLevel(findings, 'warning').length > 0 ? 'warning' : 'passed';
}
