/** Finds the users' tasks that have locked nodes and hosts, from the in-memory state. */
import type { Millis } from '../../base/units.ts';
import { ENGINE_OWNER, entryName, isInternal, type LockManager } from '../availability/index.ts';
import type { Holder } from './ports.ts';

/** The user's task that has locked the node, or null. */
export function nodeHolder(manager: LockManager, key: string, now: Millis): Holder | null {
  const n = manager.fleet.node(key);
  if (n === undefined) return null;
  for (const ref of manager.fleet.refs({ kind: 'node', index: n })) {
    if (ref.kind !== 'held' || ref.permission.owner === ENGINE_OWNER) continue;
    const { deadline, owner } = ref.permission;
    if (deadline === null || deadline > now) return { task: ref.task, owner, until: deadline };
  }
  return null;
}

/** The hosts that users' tasks have locked as a whole. */
export function* hostHolders(manager: LockManager, now: Millis): Iterable<readonly [string, Holder]> {
  for (const entry of manager.entries()) {
    if (isInternal(entry)) continue;
    for (const { action, deadline, owner } of entry.held)
      if (action.scope.kind === 'host' && (deadline ?? now + 1) > now)
        yield [action.scope.host, { task: entryName(entry), owner, until: deadline }];
  }
}

/** A task that a backup of one of these replica sets has delayed, and that its owner still refreshes. */
export function taskWaitingForBackup(manager: LockManager, sets: readonly string[]): string | null {
  for (const entry of manager.entries()) {
    if (isInternal(entry) || entry.stale === true) continue;
    const blockers = entry.pending.flatMap(({ refusal }) =>
      refusal?.reason === 'BackupRunning' ? refusal.by : [],
    );
    if (blockers.some((blocker) => blocker.kind === 'replicaSet' && sets.includes(blocker.set)))
      return entryName(entry);
  }
  return null;
}
