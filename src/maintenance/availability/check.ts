/** Checks one action against all rules, taking tentative locks as it goes. */
import type { Item, LockRef } from './fleet.ts';
import { itemsOf, type Target } from './resolve.ts';
import { allFreeAt, blockingLock, type CheckContext, freeAt, lockedRefusal } from './rules/context.ts';
import { checkVdisk } from './rules/groups.ts';
import { checkLimits, checkNodeFree, checkTablets } from './rules/limits.ts';
import { checkPrimaries } from './rules/primaries.ts';
import { checkRing } from './rules/rings.ts';
import { checkMembers } from './rules/sets.ts';
import type { Action, Refusal } from './types.ts';

/** The tentative locks of one evaluation, which are all rolled back at its end. */
export class UndoLog {
  readonly #entries: (readonly [Item, LockRef])[] = [];
  readonly #context: CheckContext;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  /** A point to roll back to. */
  mark(): number {
    return this.#entries.length;
  }

  lock(item: Item, ref: LockRef): void {
    this.#context.fleet.lock(item, ref);
    this.#entries.push([item, ref]);
    if (ref.kind === 'tentative') count(this.#context, item, 1);
  }

  rollback(mark: number): void {
    while (this.#entries.length > mark) {
      const [item, ref] = this.#entries.pop() as readonly [Item, LockRef];
      this.#context.fleet.unlock(item, ref);
      if (ref.kind === 'tentative') count(this.#context, item, -1);
    }
  }
}

/** Counts the tentatively locked VDisks of each storage group. */
function count({ fleet, taken }: CheckContext, { kind, index }: Item, by: number): void {
  if (kind === 'device' || kind === 'cordon' || kind === 'host') return;
  const [from, to] =
    kind === 'node'
      ? fleet.vdisksOf(index)
      : kind === 'disk'
        ? fleet.vdisksOfDisk(index)
        : [index, index + 1];
  for (let v = from; v < to; v++) taken.add(fleet.vdiskGroup[v] as number, by);
}

/** Null if the action may be granted; its locks are then in the log. A refusal leaves none, except for a step-down. */
export function checkAction(
  context: CheckContext,
  log: UndoLog,
  action: Action,
  target: Target,
): Refusal | null {
  if (target.kind === 'none') return target.refusal;
  if (target.kind === 'emptyHost') return checkHost(context, log, target.host);
  context.ownNodes.clear();
  context.taken.begin();
  const mark = log.mark();
  const ref: LockRef = { kind: 'tentative', priority: context.priority, evaluation: context.number };
  const refusal =
    target.kind === 'nodes'
      ? checkNodes(context, log, action, target.nodes, ref)
      : checkDisks(context, log, target, ref);
  // Keep the tentative locks, so that later actions of the request cannot take this one's place.
  if (refusal?.reason === 'PrimaryStepsDown') return refusal;
  if (refusal !== null || target.kind === 'disks') log.rollback(mark);
  if (refusal !== null) return refusal;
  if (target.kind === 'disks') for (const item of itemsOf(context.fleet, target)) log.lock(item, ref);
  return null;
}

/** A host without nodes can be blocked only by another lock. */
function checkHost(context: CheckContext, log: UndoLog, h: number): Refusal | null {
  const item: Item = { kind: 'host', index: h };
  const lock = blockingLock(context, item);
  if (lock === undefined) {
    log.lock(item, { kind: 'tentative', priority: context.priority, evaluation: context.number });
    return null;
  }
  const twice = !context.partial && !context.compat.impossibleStaysPending;
  const at = allFreeAt(context.fleet.refs(item)) ?? freeAt(lock);
  return lockedRefusal(`host ${context.fleet.hostName(h)}`, lock, undefined, twice, at);
}

/** Checks the nodes in turn; each sees the tentative locks of the earlier ones. */
function checkNodes(
  context: CheckContext,
  log: UndoLog,
  action: Action,
  nodes: readonly number[],
  ref: LockRef,
): Refusal | null {
  const late: number[] = [];
  for (const n of nodes) {
    const refusal = checkNode(context, log, n, ref);
    if (refusal !== null && !(action.reboot === true && context.fleet.state(n) === 'down')) return refusal;
    context.ownNodes.add(n);
    if (context.compat.hostNodesUnseen) late.push(n);
    else log.lock({ kind: 'node', index: n }, ref);
  }
  for (const n of late) log.lock({ kind: 'node', index: n }, ref);
  return checkPrimaries(context, nodes);
}

function checkNode(context: CheckContext, log: UndoLog, n: number, ref: LockRef): Refusal | null {
  return (
    checkNodeFree(context, n) ??
    checkLimits(context, n) ??
    checkVdisks(context, log, context.fleet.vdisksOf(n), ref) ??
    checkMembers(context, [n]) ??
    checkRing(context, n) ??
    checkTablets(context, n)
  );
}

/** VDisks need tentative locks only if the node has several of one storage group. */
function checkVdisks(
  context: CheckContext,
  log: UndoLog,
  [from, to]: readonly [number, number],
  ref: LockRef,
): Refusal | null {
  const mark = log.mark();
  for (let v = from; v < to; v++) {
    const refusal = checkVdisk(context, v);
    if (refusal !== null) {
      log.rollback(mark);
      return refusal;
    }
    if (context.fleet.groupShared[context.fleet.vdiskGroup[v] as number] === 1)
      log.lock({ kind: 'vdisk', index: v }, ref);
  }
  log.rollback(mark);
  return null;
}

function checkDisks(
  context: CheckContext,
  log: UndoLog,
  target: Extract<Target, { kind: 'disks' }>,
  ref: LockRef,
): Refusal | null {
  const { fleet } = context;
  for (const d of target.disks) {
    const lock = blockingLock(context, { kind: 'disk', index: d });
    if (lock !== undefined)
      return lockedRefusal(diskName(context, d), lock, lock.kind === 'tentative' ? 'DISALLOW' : undefined);
    const node = blockingLock(context, { kind: 'node', index: fleet.diskNode[d] as number });
    if (node !== undefined) return lockedRefusal(fleet.nodes[fleet.diskNode[d] as number]?.name ?? '', node);
    const [from, to] = fleet.vdisksOfDisk(d);
    for (let v = from; v < to; v++) {
      const refusal = takeVdisk(context, log, v, ref);
      if (refusal !== null) return refusal;
    }
  }
  for (const v of target.vdisks) {
    const refusal = takeVdisk(context, log, v, ref);
    if (refusal !== null) return refusal;
  }
  return null;
}

function takeVdisk(context: CheckContext, log: UndoLog, v: number, ref: LockRef): Refusal | null {
  const refusal = checkVdisk(context, v);
  if (refusal === null) log.lock({ kind: 'vdisk', index: v }, ref);
  return refusal;
}

const diskName = ({ fleet }: CheckContext, d: number): string =>
  `disk ${fleet.diskId(d)} of ${fleet.nodes[fleet.diskNode[d] as number]?.name}`;
