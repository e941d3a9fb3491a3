import { isTakingOver } from '../activity/adoption.ts';
import type { MemberStage, MemberState, State } from '../types.ts';

/** Stage names alone can mislead: a `healthy` member does not vote yet. */
const ABOUT: Readonly<Record<MemberStage, string>> = {
  planned: 'is waiting to be provisioned',
  imported: 'is being provisioned',
  deployed: 'is starting',
  healthy: 'is running but has not joined the replica set',
  syncing: 'is in initial sync and does not vote yet',
  active: 'is active',
  reloading: 'is restarting with a new configuration',
  upgrading: 'is being upgraded',
  removing: 'is being removed',
};

export const busyText = ({ name, stage, seed }: Pick<MemberState, 'name' | 'stage' | 'seed'>): string =>
  `${name} ${seed && stage !== 'removing' ? 'is being seeded from a snapshot' : ABOUT[stage]}`;

/** Why the cluster is not settled, or null. */
export function unsettled(state: State): string | null {
  if (isTakingOver(state) || state.replicaSets.some((r) => r.stage !== 'ready'))
    return 'the cluster is not initialized yet';
  const busy = state.members.filter((m) => m.stage !== 'active' && !m.excluded);
  // Ignore the cleanup of retired members.
  const pending = state.pending.filter((p) => state.members.some((m) => m.name === p.member && !m.excluded));
  if (busy.length === 0 && pending.length === 0) return null;
  const who = busy.map(busyText).join(', ');
  return who === '' ? 'an infrastructure operation is in progress' : who;
}
