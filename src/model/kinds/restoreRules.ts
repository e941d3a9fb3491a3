import type { Problem } from '../../base/error.ts';
import { type Loose, listAt, mapAt } from '../schema/paths.ts';

const MAX_NAME = 255;
/** Leaves room for the prefix of a time series collection's buckets. */
const MAX_NEW_NAME = MAX_NAME - 'system.buckets.'.length;

function nameProblem(name: string, limit: number): string | null {
  const [, db, collection] = /^([^/\\. "$\0]{1,63})\.([^$\0.][^$\0]*)$/.exec(name) ?? [];
  if (db === undefined || collection === undefined || collection === '*')
    return 'must be one collection, such as "shop.orders"';
  if (['admin', 'config', 'local'].includes(db) || collection.startsWith('system.'))
    return 'must not be a system namespace';
  return name.length > limit ? `must have at most ${limit} characters` : null;
}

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
    ? ['backup', 'backupNamespace', 'pointInTime', 'oplogPosition', 'namespaces', 'restoreAs']
        .filter(given)
        .map((field) => problem(field, 'cannot be combined with spec.undo; remove one of them'))
    : [];
  if (!given('undo') && !given('backup'))
    problems.push(problem('backup', 'is required, unless spec.undo is set'));
  if (given('pointInTime') && given('oplogPosition'))
    problems.push(problem('oplogPosition', 'cannot be combined with pointInTime; remove one of them'));
  if (given('undo') && spec['previousData'] === 'Backup')
    problems.push(problem('previousData', 'must be Keep or Discard with spec.undo'));
  if (given('keepFor') && spec['previousData'] === 'Discard')
    problems.push(problem('keepFor', 'has no effect when spec.previousData is Discard; remove one of them'));
  if (typeof spec['restoreAs'] === 'string') {
    const [from, ...others] = listAt(spec, 'namespaces');
    const names = {
      namespaces:
        from === undefined || others.length > 0
          ? 'must name exactly one collection with spec.restoreAs'
          : nameProblem(String(from), MAX_NAME),
      restoreAs: nameProblem(spec['restoreAs'], MAX_NEW_NAME),
    };
    for (const [field, message] of Object.entries(names))
      if (message !== null) problems.push(problem(field, message));
    for (const field of ['previousData', 'keepFor', 'pauseExpiry'].filter(given))
      problems.push(problem(field, 'has no effect with spec.restoreAs, which replaces no data; remove it'));
  }
  return { problems, warnings: [] };
}
