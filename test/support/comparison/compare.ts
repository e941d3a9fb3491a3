/** Compares two dumps. A difference passes only if `allowed.ts` gives its reason, or if the restore named it. */

import type { RecordedState } from '../../../src/selftest/state.ts';
import { ALLOWED, type RestoreKind } from './allowed.ts';

/** A difference that the test expects, and that the restore must tell its user about. */
export interface Announced {
  readonly keys: RegExp;
  /** What these keys must be instead: one value, or those of another dump. */
  readonly become: string | RecordedState;
  /** Must match every report, if one of the keys differs. */
  readonly namedAs: RegExp;
}

export interface Comparison {
  readonly kinds: readonly RestoreKind[];
  readonly announced?: readonly Announced[];
  /** What the user was told, such as the `plan` and the `result`. */
  readonly reports?: Readonly<Record<string, string>>;
}

/** One line for each difference that does not pass. */
export function unexplained(
  source: RecordedState,
  actual: RecordedState,
  { kinds, announced = [], reports = {} }: Comparison,
): string[] {
  const allowed = ALLOWED.filter(({ after }) => after?.some((kind) => kinds.includes(kind)) ?? true);
  const others = announced.flatMap(({ become }) => (typeof become === 'string' ? [] : [become]));
  const problems: string[] = [];
  for (const key of Object.keys(Object.assign({}, source, actual, ...others)).sort()) {
    const found = actual[key];
    const { become = source, namedAs } = announced.find(({ keys }) => keys.test(key)) ?? {};
    const expected = typeof become === 'string' ? become : become[key];
    const passes = (value: string | undefined): boolean =>
      value === found || allowed.some(({ keys, when }) => keys.test(key) && (when?.(value, found) ?? true));
    if (!passes(expected)) problems.push(`${key}: expected ${expected ?? 'none'}, found ${found ?? 'none'}`);
    else if (namedAs !== undefined && !passes(source[key])) {
      const told = Object.keys(reports).length === 0 ? { report: '' } : reports;
      for (const [name, report] of Object.entries(told))
        if (!namedAs.test(report))
          problems.push(
            `${key}: was ${source[key] ?? 'none'}, is ${found ?? 'none'}, and the ${name} lacks ${namedAs}`,
          );
    }
  }
  return problems;
}
