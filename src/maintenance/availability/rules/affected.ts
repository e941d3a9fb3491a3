/** A check stops at its first refusal. This adds every other database that forcing the request would affect. */
import { checkAvailability } from '../../../mongodb/plan/core/availability/check.ts';
import type { ReplicaSet } from '../layout.ts';
import { forceHelps, isFinal } from '../reasons.ts';
import type { Blocker, ReasonCode, Refusal } from '../types.ts';
import type { CheckContext } from './context.ts';
import { checkLimits } from './limits.ts';
import { checkMembers, contributes, keysOf, modelOf } from './sets.ts';

const EFFECTS: Readonly<Partial<Record<ReasonCode, string>>> = {
  WouldLoseMajority: 'loses its majority',
  NoElectableMember: 'has no electable member left',
  WriteConcernUnsatisfiable: 'cannot acknowledge writes',
  ConfigServersUnavailable: 'its config servers have no majority',
  BackupRunning: 'a backup is running',
};

interface Affected {
  readonly name: string;
  readonly effect: string;
  readonly by: readonly Blocker[];
  /** Null if the database goes down, but its rules allow that. */
  readonly refusal: Refusal | null;
}

export function withAffectedDatabases(
  context: CheckContext,
  refusal: Refusal,
  nodes: readonly number[],
): Refusal {
  if (nodes.length < 2 || !(forceHelps(refusal.reason) || refusal.reason === 'TooManyTogether'))
    return refusal;
  const { fleet } = context;
  context.ownNodes.clear();
  const bySet = Map.groupBy(
    nodes.filter((n) => contributes(fleet, n)),
    (n) => fleet.setOf(n) as ReplicaSet,
  );
  const all = [
    ...[...bySet].flatMap(([set, members]) => effectOnSet(context, set, members) ?? []),
    ...nodes.flatMap((n) => effectOnLimits(context, n, nodes) ?? []),
  ];
  const subject = subjectOf(refusal.by);
  const bySubject = new Map(all.map((affected) => [subjectOf(affected.by), affected]));
  // The first refusal names only the members that had been checked by then.
  const complete = bySubject.get(subject)?.refusal;
  const first = complete?.reason === refusal.reason && isFinal(refusal.reason) ? complete : refusal;
  bySubject.delete(subject);
  const others = [...bySubject.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  if (others.length === 0) return first;
  return {
    ...first,
    brief: first.message,
    message: `${first.message}; also affected: ${others.map(({ name, effect }) => `${name} (${effect})`).join(', ')}`,
    by: [...first.by, ...others.flatMap((other) => (other.refusal === null ? [] : other.by))],
  };
}

const subjectOf = ([blocker]: readonly Blocker[]): string =>
  blocker?.kind === 'replicaSet' ? blocker.set : blocker?.kind === 'limit' ? blocker.of : '';

function effectOnSet(context: CheckContext, set: ReplicaSet, members: readonly number[]): Affected | null {
  const refusal = checkMembers(context, members);
  const { problem, copies } = checkAvailability(modelOf(context.fleet, set), keysOf(context.fleet, members));
  const reason = problem ?? refusal?.reason;
  if (reason === undefined) return null;
  const name = set.spec.key;
  const effect = copies === 0 ? 'goes down' : (EFFECTS[reason] ?? 'has too many members unavailable');
  const by: readonly Blocker[] =
    refusal !== null && subjectOf(refusal.by) === name
      ? refusal.by
      : [{ kind: 'replicaSet', set: name, out: [] }];
  return { name, effect, by, refusal };
}

function effectOnLimits(context: CheckContext, n: number, nodes: readonly number[]): Affected | null {
  const { fleet } = context;
  const name = fleet.nodes[n]?.cluster ?? '';
  const refusal = checkLimits(context, n, ['database', 'routers']);
  if (refusal !== null)
    return { name, effect: 'exceeds its limit on unavailable nodes', by: refusal.by, refusal };
  const routers = fleet.limitSetsOf(n).find(({ spec }) => spec.kind === 'routers')?.spec.nodes;
  if (routers === undefined || routers.some((key) => !nodes.includes(fleet.node(key) ?? -1))) return null;
  return {
    name,
    effect: 'has no router left',
    by: [{ kind: 'limit', of: `routers ${name}`, out: [] }],
    refusal,
  };
}
