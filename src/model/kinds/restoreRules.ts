import type { Problem } from '../../base/error.ts';
import { type Loose, listAt, mapAt } from '../schema/paths.ts';
import {
  collectionOf,
  databaseOf,
  isOneCollection,
  isSystemNamespace,
  isWholeDatabase,
  MAX_DATABASE_BYTES,
  MAX_NAMESPACE_BYTES,
  MAX_NAMESPACES,
  nameBytes,
  newDatabasesOf,
  newNameOf,
  type RestoreNames,
} from './restoreNames.ts';
import { revertProblems } from './revert.ts';

/** Leaves room for the prefix of a time series collection's buckets. */
const MAX_NEW_NAME = MAX_NAMESPACE_BYTES - 'system.buckets.'.length;
const NAMESPACE = /^[^/\\. "$\0]+\.[^$\0.][^$\0]*$/;

function nameProblem(name: string, limit: number): string | null {
  if (!NAMESPACE.test(name))
    return 'must be one collection, such as "shop.orders", or a database, such as "shop.*"';
  if (isSystemNamespace(name)) return 'must not be a system namespace';
  if (nameBytes(databaseOf(name)) > MAX_DATABASE_BYTES)
    return `must have a database name of at most ${MAX_DATABASE_BYTES} bytes`;
  return name.length > limit ? `must have at most ${limit} characters` : null;
}

function oldNamesProblem(from: readonly string[]): string | null {
  if (from.length === 0)
    return 'must name a collection or a database with spec.restoreAs, spec.replace or spec.revert';
  if (from.length > MAX_NAMESPACES)
    return `must have at most ${MAX_NAMESPACES} entries; select an application database with "db.*"`;
  for (const name of from) {
    const problem = nameProblem(name, MAX_NAMESPACE_BYTES);
    if (problem !== null) return from.length === 1 ? problem : `${JSON.stringify(name)} ${problem}`;
  }
  return null;
}

/** With these rules, different collections get different names, and a view stays beside the collections that it reads. */
function newNamesProblem(names: RestoreNames): string | null {
  const { from, to } = names;
  if (isOneCollection(names) || !NAMESPACE.test(to)) return nameProblem(to, MAX_NEW_NAME);
  if (!collectionOf(to).includes('*'))
    return 'needs a * for the name of each collection, such as "shop_before.*" or "shop.*_before"';
  const databases = newDatabasesOf(names);
  if (databases.length < new Set(from.map(databaseOf)).size)
    return 'needs a * for the name of each database, such as "*_before.*"';
  if (new Set(databases.map((name) => name.toLowerCase())).size < databases.length)
    return 'gives database names that differ only in case, which MongoDB does not allow';
  for (const name of from.map((each) => newNameOf(names, each))) {
    const problem = nameProblem(name, MAX_NEW_NAME);
    if (problem !== null) return `gives ${JSON.stringify(name)}, which ${problem}`;
  }
  return null;
}

function userProblems(spec: Loose, given: (field: string) => boolean): readonly Problem[] {
  const from = listAt(spec, 'namespaces').map(String);
  if (from.length === 0 && spec['users'] === 'Include') return [];
  if (!from.some(isWholeDatabase))
    return [
      { path: 'spec.users', message: 'needs an application database in spec.namespaces, such as "shop.*"' },
    ];
  if (spec['users'] !== 'Only')
    return given('replace') || given('restoreAs')
      ? []
      : [
          {
            path: 'spec.users',
            message:
              'needs spec.replace or spec.restoreAs; to restore no collections, set it to Only (--users-only)',
          },
        ];
  const namesProblem = from.every(isWholeDatabase)
    ? oldNamesProblem(from)
    : 'must be application databases when spec.users is Only';
  return [
    ...(namesProblem === null ? [] : [{ path: 'spec.namespaces', message: namesProblem }]),
    ...['replace', 'restoreAs', 'previousData', 'keepFor', 'pauseExpiry'].filter(given).map((field) => ({
      path: `spec.${field}`,
      message: 'has no effect when spec.users is Only; remove it',
    })),
  ];
}

/** A Restore reads a backup, or undoes an earlier Restore. */
export function restoreRules(document: Loose): {
  readonly problems: readonly Problem[];
  readonly warnings: readonly Problem[];
} {
  const spec = mapAt(document, 'spec');
  const given = (field: string): boolean =>
    field === 'namespaces'
      ? listAt(spec, field).length > 0
      : spec[field] != null && !(field === 'replace' && spec[field] === false);
  const problem = (field: string, message: string): Problem => ({ path: `spec.${field}`, message });
  const problems = given('undo')
    ? [
        'backup',
        'backupNamespace',
        'from',
        'transform',
        'pointInTime',
        'oplogPosition',
        'namespaces',
        'restoreAs',
        'replace',
        'revert',
        'users',
      ]
        .filter(given)
        .map((field) => problem(field, 'cannot be combined with spec.undo; remove one of them'))
    : [];
  if (given('pointInTime') && given('oplogPosition'))
    problems.push(problem('oplogPosition', 'cannot be combined with pointInTime; remove one of them'));
  if (given('transform') && given('namespaces'))
    problems.push(
      problem('transform', 'needs a restore of all data or a clone; remove spec.namespaces (--collection)'),
    );
  if (given('undo') && spec['previousData'] === 'Backup')
    problems.push(problem('previousData', 'must be Keep or Discard with spec.undo'));
  if (given('keepFor') && spec['previousData'] === 'Discard')
    problems.push(problem('keepFor', 'has no effect when spec.previousData is Discard; remove one of them'));
  if (given('revert') && !given('undo')) {
    const namesProblem = oldNamesProblem(listAt(spec, 'namespaces').map(String));
    if (namesProblem !== null) problems.push(problem('namespaces', namesProblem));
    return { problems: [...problems, ...revertProblems(spec, given)], warnings: [] };
  }
  if (given('users') && !given('undo')) problems.push(...userProblems(spec, given));
  const warnings: Problem[] = [];
  if (given('replace') && given('restoreAs'))
    problems.push(problem('replace', 'cannot be combined with spec.restoreAs; remove one of them'));
  else if (given('replace') && !given('undo')) {
    const namesProblem = oldNamesProblem(listAt(spec, 'namespaces').map(String));
    if (namesProblem !== null) problems.push(problem('namespaces', namesProblem));
    if (spec['previousData'] === 'Backup')
      problems.push(problem('previousData', 'must be Keep or Discard with spec.replace'));
  }
  if (typeof spec['restoreAs'] === 'string') {
    const names = { from: listAt(spec, 'namespaces').map(String), to: spec['restoreAs'] };
    const oldProblem = oldNamesProblem(names.from);
    const newProblem = oldProblem === null ? newNamesProblem(names) : null;
    if (oldProblem !== null) problems.push(problem('namespaces', oldProblem));
    if (newProblem !== null) problems.push(problem('restoreAs', newProblem));
    if (isOneCollection(names) && names.to.includes('*'))
      warnings.push(problem('restoreAs', 'names one collection, so its * becomes part of the new name'));
    for (const field of ['previousData', 'keepFor'].filter(given))
      problems.push(problem(field, 'has no effect with spec.restoreAs, which replaces no data; remove it'));
    if (given('pauseExpiry') && !names.from.some((name) => newNameOf(names, name) === name))
      problems.push(
        problem('pauseExpiry', 'has no effect, because a collection under a new name has no TTL; remove it'),
      );
  }
  return { problems, warnings };
}
