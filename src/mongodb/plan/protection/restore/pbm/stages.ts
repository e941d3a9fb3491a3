/** What the stages of PBM's restores do. */
import { MINUTE, SECOND } from '../../../../../base/units.ts';
import type { ReplSetConfig } from '../../../../../protocol/facts.ts';
import { awaitsClone, inPhysicalRestore } from '../../../core/activity/restore.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import { configRowOf, initiated, type MemberView, stateOf } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { wantedMember } from '../../../core/topology.ts';
import type { State } from '../../../core/types.ts';
import { workingRouter } from '../../../lifecycle/sharding/routers.ts';
import { hasAcknowledged } from '../../backup/goals.ts';
import { inventoryOf } from '../../backup/pbm/agents.ts';
import { hasPrimaries, hasStarted, newConfig, participants } from '../members.ts';
import { keptSettings, wantedConfig } from '../settings.ts';
import { onEndpoint, onPrimaries, primariesOf, type Stage } from '../stage.ts';
import { withActive, withRestore } from '../state.ts';
import type { ActiveRestore } from '../types.ts';
import type { PbmStage } from './types.ts';

/** The member that initiates a replica set. */
function founderOf(input: PlannerInput, restore: ActiveRestore, set: string): MemberView | null {
  const members = participants(input, restore).filter(({ member }) => member.replicaSet === set);
  return (
    members.find(({ member }) => wantedMember(input.state, input.desired, member)?.priority) ??
    members[0] ??
    null
  );
}

/** A priority takeover would fail PBM's restore, so the electable members are equal. */
export const foundingConfig = (input: PlannerInput, restore: ActiveRestore, set: string): ReplSetConfig =>
  newConfig(
    input,
    participants(input, restore).flatMap(({ member }) => (member.replicaSet === set ? member : [])),
    wantedConfig(input, restore, set),
    { seeded: false },
  );

function pbmAgentsPending(input: PlannerInput, restore: ActiveRestore): string | null {
  if (!hasPrimaries(input)) return 'waiting for a primary';
  // A logical restore runs on the primary. A delayed member gets a new user late, and never becomes one.
  const mayRunIt = (view: MemberView): boolean =>
    view.member.stage === 'active' &&
    stateOf(view) === 'SECONDARY' &&
    !configRowOf(view, input.all)?.secondaryDelaySecs;
  const late = participants(input, restore)
    .filter((view) => inPhysicalRestore(input.state) || stateOf(view) === 'PRIMARY' || mayRunIt(view))
    .find((view) => !hasAcknowledged(input, view));
  if (late === undefined) return inventoryOf(input) === null ? 'PBM has not reported its state' : null;
  return `pbm-agent of ${late.member.name}: ${late.facts?.backup?.message || 'not running yet'}`;
}

/** A restore in place makes its first change in this stage, so it records the settings from before. */
const keepSettings = (input: PlannerInput, restore: ActiveRestore): State =>
  restore.touched || awaitsClone(input.state)
    ? input.state
    : withActive(input.state, keptSettings(input, restore));

export const PBM_STAGES: Readonly<Record<PbmStage, Stage>> = {
  verifyBackup: {
    description: 'check the backup',
    limit: MINUTE,
    // Only the check of selected collections needs the database.
    tasks: (input, { namespaces }) =>
      namespaces.length > 0
        ? onEndpoint(input)
        : [{ target: input.desired.name, via: workingRouter(input.all) ?? input.all[0] ?? null }],
  },
  // PBM uploads the last writes when it stops.
  saveOplog: {
    description: 'save the rest of the oplog',
    limit: MINUTE,
    job: 'PBM',
    optional: true,
  },
  initiateSets: {
    description: 'initiate replication',
    limit: 2 * MINUTE,
    tasks: (input, restore) =>
      input.state.replicaSets
        .filter(({ name }) => initiated(viewsOfSet(input, name)) !== true)
        .map(({ name }) => ({ target: name, via: founderOf(input, restore, name) })),
    endsEarlierJobs: true,
    enter: (input, restore) => {
      const late = participants(input, restore).filter((view) => !hasStarted(input, view));
      return withActive(input.state, { leftOut: late.map(({ member }) => member.name) });
    },
  },
  stopPbmAgents: {
    description: 'stop the earlier PBM processes',
    awaits: (input, restore) => {
      const running = participants(input, restore).find(
        (view) => input.state.backup?.goals[view.member.name] !== undefined && !hasAcknowledged(input, view),
      );
      return running === undefined
        ? null
        : `pbm-agent of ${running.member.name} is not known to have stopped`;
    },
    endsEarlierJobs: true,
  },
  createUsers: { description: 'create the system users', tasks: onPrimaries },
  // A router that restarted before the config servers remembers their previous term.
  announceConfigPrimary: {
    description: 'make the routers accept the new config servers',
    tasks: (input) => primariesOf(input, false),
  },
  addShards: {
    description: 'add the shards',
    tasks: (input) =>
      primariesOf(input, true).map(({ target, via }) => ({ target, via: via && workingRouter(input.all) })),
  },
  createRecoveryUser: { description: 'create a temporary user for PBM', tasks: onPrimaries },
  startPbmAgents: {
    description: 'prepare pbm-agent',
    // PBM may have to be installed first.
    limit: 15 * MINUTE,
    awaits: pbmAgentsPending,
  },
  stopPitr: { description: 'stop saving the oplog', job: 'PBM' },
  attachStorage: { description: "point PBM at the backup's storage", job: 'PBM' },
  // A client that recreates a dropped collection would make PBM fail.
  suspendUsers: {
    description: 'revoke the roles of application users',
    tasks: onEndpoint,
    impact: () => "applications lose access; users and roles are replaced by the backup's",
    enter: keepSettings,
  },
  // Writes would mix with the restored data, and corrupt time series buckets during the oplog replay.
  blockWrites: {
    description: 'block user writes',
    tasks: onEndpoint,
    impact: ({ namespaces }) =>
      `writes to all collections are rejected until the restore ends${namespaces.length > 0 ? ', and the users who can read a restored database lose all access' : ''}`,
  },
  // PBM leaves collections that were created after the backup.
  dropData: {
    description: 'drop the current data',
    limit: 15 * MINUTE,
    tasks: onEndpoint,
    impact: ({ namespaces }) =>
      `drops ${namespaces.join(', ') || 'all databases, including collections created after the backup'}`,
  },
  // After a failed restore, shards can hold collections that the config servers do not list.
  dropShardData: {
    description: 'drop what is left on the shards',
    limit: 15 * MINUTE,
    tasks: (input) => primariesOf(input, true),
  },
  restoreData: {
    description: 'restore the data',
    limit: 15 * MINUTE,
    job: 'PBM',
    impact: ({ source, namespaces }) =>
      source?.physical
        ? 'all members go down'
        : `the data is incomplete${namespaces.length > 0 ? '; databaseAdmin is not blocked and must not write' : ''}`,
    enter: keepSettings,
  },
  resetUsers: {
    description: 'reset the system users',
    limit: 15 * MINUTE,
    tasks: onPrimaries,
  },
  announcePrimary: { description: 'make connected clients accept the new primary', tasks: onPrimaries },
  // Unlike a write block, this works before the routers start.
  revokeAccess: {
    description: 'revoke the roles of application users',
    tasks: (input) => primariesOf(input, false),
  },
  detachStorage: {
    description: "remove the storage's keys from the database",
    limit: MINUTE,
    tasks: (input) => primariesOf(input, false),
  },
  releaseRecoveryUser: {
    description: 'return pbm-agent to its own user',
    limit: MINUTE,
    awaits: pbmAgentsPending,
    enter: ({ state }) => withRestore(state, { recoveryUser: undefined }),
  },
  dropRecoveryUser: {
    description: 'drop the temporary user',
    limit: MINUTE,
    tasks: onPrimaries,
  },
  setDefaultConcerns: {
    description: 'set the default read and write concerns again',
    limit: 20 * SECOND,
    tasks: onEndpoint,
    optional: true,
  },
};
