/** Keeps track of the collections that restores have replaced, until they are returned or dropped. */

import { DAY, HOUR, SECOND } from '../../../../base/units.ts';
import type { Restore } from '../../../../model/kinds/restore.ts';
import { copiesCollections, OLD_NAMES } from '../../../../model/kinds/restoreNames.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import type { RestoreRequest } from '../restore/types.ts';
import { withJobSource } from './fallback.ts';
import type { CollectionRequest, EndedCollectionRestore, ReplacedCollections } from './types.ts';

const DROP_RETRY = HOUR;
/** After a failure, the user may need the replaced collections, whatever the request said. */
const KEPT_AFTER_FAILURE = DAY;

const IN_PLACE = { restoreAs: OLD_NAMES, replaces: true } as const;

/** The collections that the restore with this name has replaced, while they can be returned. */
export const replacedBy = (state: State, name: string | undefined): ReplacedCollections | undefined =>
  state.replacedCollections?.findLast((each) => each.name === name && each.dropAt === undefined);

/** Null for a restore of all data or of a logical backup, and for their undo. */
export function collectionRequest(
  state: State,
  request: RestoreRequest,
  spec: Pick<Restore['spec'], 'restoreAs' | 'replace' | 'revert' | 'users'>,
): CollectionRequest | null {
  const { restoreAs = OLD_NAMES, replace, revert, users } = spec;
  if (revert) return { ...request, restoreAs, revert, ...(!revert.preview && IN_PLACE) };
  if (copiesCollections(spec))
    return { ...request, restoreAs, ...(replace && IN_PLACE), ...(users && { users }) };
  const undone = replacedBy(state, request.undo);
  // An undo stays open after its end until its status is stored.
  const hasEnded = state.collectionRestore?.ended.some(({ uid }) => uid === request.uid);
  if (undone === undefined) return hasEnded ? { ...request, ...IN_PLACE } : null;
  return {
    ...request,
    ...IN_PLACE,
    namespaces: undone.namespaces,
    replaced: { action: 'undo', by: undone.uid },
    ...(undone.isRevert && { revert: {} }),
  };
}

/** Each retry has a new uid, so that an agent does not report the earlier job again. */
const dropRequest = ({
  uid,
  name,
  namespaces,
  dropAt,
  isRevert,
}: ReplacedCollections): CollectionRequest => ({
  uid: `drop-${uid}-${dropAt}`,
  name: `${name} (dropping its replaced collections)`,
  source: null,
  time: null,
  namespaces,
  restoreAs: OLD_NAMES,
  replaced: { action: 'drop', by: uid },
  ...(isRevert && { revert: {} }),
});

/** The users' requests, followed by the drops that are due. */
export const requestsOf = (input: PlannerInput): readonly CollectionRequest[] => [
  ...(input.observed.collectionRestores ?? []).map((request) => withJobSource(input, request)),
  ...(input.state.replacedCollections ?? [])
    .filter(({ dropAt }) => dropAt !== undefined && dropAt <= input.now)
    .map(dropRequest),
];

/** Applies the result of a request that has just ended. */
export function withResult(
  all: readonly ReplacedCollections[],
  { uid, name, namespaces, replaces, replaced, revert, previousData, keepForMillis = 0 }: CollectionRequest,
  { state, at, startedAt, swapping }: EndedCollectionRestore,
): readonly ReplacedCollections[] {
  const succeeded = state === 'Succeeded';
  const keptFor = previousData === 'Discard' ? 0 : keepForMillis;
  const until = at - (at % SECOND) + (succeeded ? keptFor : Math.max(keptFor, KEPT_AFTER_FAILURE));
  const earlier = all.flatMap((each): readonly ReplacedCollections[] => {
    if (each.uid !== replaced?.by) return [each];
    if (replaced.action === 'drop') return succeeded ? [] : [{ ...each, dropAt: at + DROP_RETRY }];
    return [succeeded ? { ...each, dropAt: at } : { ...each, until: Math.max(each.until, until) }];
  });
  if (!replaces || startedAt === undefined) return earlier;
  return [
    ...earlier,
    {
      uid,
      name,
      namespaces,
      at,
      until,
      ...(!succeeded && !swapping && { doubtful: true }),
      ...(revert && { isRevert: true }),
    },
  ];
}

/** Marks the collections whose time has passed, or whose Restore was deleted. Those that an undo asks for stay. */
export function withExpired(
  { observed, now }: PlannerInput,
  all: readonly ReplacedCollections[],
): readonly ReplacedCollections[] {
  const hasRestore = (uid: string): boolean => observed.restoreUids?.includes(uid) === true;
  const isWanted = ({ uid, until, recovered }: ReplacedCollections): boolean =>
    (now < until && (recovered !== undefined || hasRestore(uid))) ||
    observed.collectionRestores?.some(({ replaced }) => replaced?.by === uid) === true;
  return all.map((each) => {
    const { recovered, ...linked } = each;
    if (each.dropAt === undefined && !isWanted(each)) return { ...linked, dropAt: now };
    return recovered && hasRestore(each.uid) ? linked : each;
  });
}
