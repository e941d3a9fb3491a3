import type { Problem } from '../../base/error.ts';
import { type Loose, listAt, mapAt } from '../paths.ts';

/** A Restore names either a backup or an earlier Restore. */
export function restoreRules(document: Loose): {
  readonly problems: readonly Problem[];
  readonly warnings: readonly [];
} {
  const spec = mapAt(document, 'spec');
  const given = (field: string): boolean =>
    field === 'namespaces' ? listAt(spec, field).length > 0 : spec[field] != null;
  const problem = (field: string, message: string): Problem => ({ path: `spec.${field}`, message });
  const problems = given('undo')
    ? ['backup', 'backupNamespace', 'pointInTime', 'namespaces']
        .filter(given)
        .map((field) => problem(field, 'cannot be combined with spec.undo; remove one of them'))
    : [];
  if (!given('undo') && !given('backup'))
    problems.push(problem('backup', 'is required, unless spec.undo is set'));
  if (given('undo') && spec['previousData'] === 'Backup')
    problems.push(problem('previousData', 'must be Keep or Discard with spec.undo'));
  if (given('keepFor') && spec['previousData'] === 'Discard')
    problems.push(problem('keepFor', 'has no effect when spec.previousData is Discard; remove one of them'));
  return { problems, warnings: [] };
}
