import type { MemberStage, MemberState } from '../types.ts';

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

export const busyText = ({ name, stage }: Pick<MemberState, 'name' | 'stage'>): string =>
  `${name} ${ABOUT[stage]}`;
