/** What the other features know about an adoption. */

import { belay } from '../../../../base/commandLine.ts';
import { remedyCommand } from '../../../../model/remedies/remedy.ts';
import type { Configured } from '../cluster.ts';
import { scopeOf } from '../remedyScope.ts';
import type { Desired, State } from '../types.ts';

type AdoptionState = NonNullable<State['adoption']>;

export const NEW_ADOPTION: AdoptionState = { stage: 'Checking', original: [], users: 'absent', sent: [] };

/** Keeps Belay's users and roles apart from existing ones of the same name. */
export const ADOPTED_PREFIX = 'belay-';

/** The only user of a backups-only adoption. */
export const MONITOR_USER = `${ADOPTED_PREFIX}clusterMonitor`;

export const systemPrefix = ({
  adoption,
  prefixesUsers,
}: Pick<State, 'adoption' | 'prefixesUsers'>): string =>
  adoption === undefined && !prefixesUsers ? '' : ADOPTED_PREFIX;

export const isAdoptionAt = (
  { adoption }: Pick<State, 'adoption'>,
  ...stages: AdoptionState['stage'][]
): boolean => adoption !== undefined && stages.includes(adoption.stage);

/** The takeover decides who is in the replica set, whose primary may be external. */
export const isTakingOver = (state: Pick<State, 'adoption'>): boolean =>
  isAdoptionAt(state, 'Checking', 'Moving');

/** Belay runs one hidden member without a vote, and the owner runs the others. */
export const isBackupsOnly = (state: Pick<State, 'adoption'>): boolean => isAdoptionAt(state, 'BackupsOnly');

/** Whether the adoption is backups-only, from its first check to the end of an abort. */
export const staysWithOwner = ({ state, desired }: Configured): boolean =>
  state.adoption?.backupsOnly !== undefined ||
  (isAdoptionAt(state, 'Checking') && desired.adoption?.backupsOnly === true);

/** Why Belay does not do something that would change the owner's members or data. */
export const ownerManages = (name: string): string =>
  `Belay only backs up ${name}, whose owner manages the replica set`;

export const isAdopting = (state: Pick<State, 'adoption'>): boolean =>
  state.adoption !== undefined && !isAdoptionAt(state, 'Finished');

/** The only member takes the place of a standalone server, which can still return to its files. */
export const replacesStandalone = (state: Pick<State, 'adoption'>): boolean =>
  isAdopting(state) && state.adoption?.standalone !== undefined;

/** The external members have a keyfile. Otherwise they authenticate with X.509. */
export const sharesKey = (state: Pick<State, 'keyfile'>): boolean => state.keyfile?.hold === true;

const commandFor = (desired: Desired, action: 'FinishAdoption' | 'AbortAdoption'): string | null =>
  remedyCommand({ action, description: '' }, scopeOf(desired));

/** Why work that would shut out the external members cannot run; null if there are none. */
export function adoptionObstacle(state: State, desired: Desired): string | null {
  if (staysWithOwner({ state, desired }))
    return `${ownerManages(desired.name)}; to let Belay manage it, adopt it with ${belay(desired.namespace, 'adopt', desired.name)}`;
  return isAdopting(state)
    ? `the adoption has not ended; end it with ${commandFor(desired, 'FinishAdoption')} or ${commandFor(desired, 'AbortAdoption')}`
    : null;
}

/** Belay's members serve the database. */
export const hasTakenOver = (state: State): boolean =>
  state.adoption === undefined ||
  (isAdoptionAt(state, 'AwaitingFinish', 'Finishing', 'Finished') && state.replicaSets[0]?.stage === 'ready');

/** The member of a backups-only adoption has synced. Its snapshots and its archive go on during a later takeover. */
export const hasBackupMember = (state: State): boolean =>
  isAdoptionAt(state, 'BackupsOnly', 'Moving') && state.phase === 'running';

export const REPLACE_FIELD = 'spec.backup.replacePbmConfig';

/** Whether PBM's configuration in the database is Belay's. Earlier releases and restores set it without a claim. */
export function ownsPbm({ adoption, backup }: State): boolean {
  if (adoption === undefined) return true;
  if (adoption.pbm !== undefined) return adoption.pbm === 'held';
  return Object.values(backup?.goals ?? {}).some((goal) => !goal.withoutPbm);
}
