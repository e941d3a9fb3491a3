/** Explains why a restore has no previous data, from the Restore objects of its database. */

import { belay } from '../../../../base/commandLine.ts';
import type { Restore } from '../../../../model/kinds/restore.ts';

export interface KnownRestore {
  readonly name: string;
  readonly spec: Pick<Restore['spec'], 'undo' | 'restoreAs' | 'revert' | 'users' | 'previousData'>;
  readonly status?: Pick<NonNullable<Restore['status']>, 'state' | 'startedAt' | 'undoUntil'> | null;
}

export const noPreviousData = (
  database: string,
  restore: string,
  cause = 'it was not kept, has expired or is in use again',
): string => `${database} has no data from before restore ${restore}: ${cause}`;

/** For a restore without previous data. Undefined if the objects do not show the cause. */
export function undoRefusal(
  database: { readonly namespace: string; readonly name: string },
  name: string,
  restores: readonly KnownRestore[],
): string | undefined {
  const restore = restores.find((each) => each.name === name);
  if (restore === undefined) return undefined;
  if (restore.status?.state === 'Running') return `restore ${name} is still running`;
  const cause = causeOf(database.namespace, restore, restores);
  return cause && noPreviousData(database.name, name, cause);
}

function causeOf(
  namespace: string,
  { name, spec, status }: KnownRestore,
  restores: readonly KnownRestore[],
): string | undefined {
  if (spec.revert?.preview) return 'it is a preview, which changes nothing';
  if (spec.users === 'Only') return 'it only adds missing users and roles; drop those that you do not want';
  if (spec.restoreAs !== undefined)
    return `it only adds copies as ${spec.restoreAs}; drop those that you do not want`;
  if (spec.previousData === 'Discard') return 'it was asked to discard that data';
  const { state = 'Waiting', startedAt = '' } = status ?? {};
  if (state === 'Waiting') return 'it has not started yet';
  // An older undo belongs to a deleted Restore of the same name.
  const undo = restores.find(
    (each) =>
      each.spec.undo === name &&
      each.status?.state === 'Succeeded' &&
      Date.parse(each.status.startedAt ?? '') >= Date.parse(startedAt),
  );
  if (undo === undefined) return undefined;
  const undone = `restore ${undo.name} has already undone it`;
  return undo.status?.undoUntil === undefined
    ? undone
    : `${undone}; to reverse that, run ${belay(namespace, 'restore', 'undo', undo.name)}`;
}
