/** For each reason of a block, the condition under which it is true. */
import type { StoredObject } from '../../src/engine/store.ts';
import { seriesOf } from '../../src/model/index.ts';
import { membersWantedIn, partsOf, routersOf, specOf } from './groundTruth.ts';
import type { RunContext } from './runContext.ts';

type BlockCondition = (ctx: RunContext, object: StoredObject) => boolean;

const wasEdited = (ctx: RunContext, object: StoredObject, ...kinds: readonly string[]): boolean =>
  ctx.users.edits.some(({ cluster, what }) => cluster === object.metadata.name && kinds.includes(what));

const planOf = (ctx: RunContext, object: StoredObject) =>
  ctx.scenario.clusters.find(({ name }) => name === object.metadata.name);

const interruptionAllowed = (object: StoredObject): boolean =>
  specOf(object).maintenance.interruption === 'Allowed';

/** Two routers tolerate a restart, but two members do not. */
const hasSinglePointOfFailure = (object: StoredObject): boolean =>
  partsOf(object).some((part) => membersWantedIn(object, part) < (part === routersOf(object) ? 2 : 3));

const VALID_WHEN: Readonly<Record<string, BlockCondition>> = {
  Paused: (_, object) => specOf(object).paused,
  OwnershipConflict: (ctx, object) =>
    planOf(ctx, object)?.nameTaken === true ||
    ctx.scenario.faults.some(
      (fault) => fault.kind === 'foreignVolume' && fault.cluster === object.metadata.name,
    ),
  CredentialRepairRequired: (ctx) => ctx.injector.manualChanges.has('changeAdmin'),
  // Users cannot be applied with credentials that were changed by hand.
  Refused: (ctx) => ctx.injector.manualChanges.has('changeAdmin'),
  KeepsFailing: (ctx) => ctx.injector.manualChanges.has('changeAdmin'),
  PortTaken: lostItsPort,
  NoExecutables: (ctx, object) =>
    ctx.scenario.hosts.some(({ versions }) => !versions.includes(specOf(object).version ?? '')),
  // The version was reverted after a newer one had run.
  VersionStep: ranNewer,
  SnapshotRejected: (ctx, object) => wasEdited(ctx, object, 'config', 'routerConfig'),
  // One member cannot be restarted without an interruption that the spec does not allow.
  WouldInterrupt: (_, object) => hasSinglePointOfFailure(object) && !interruptionAllowed(object),
};

/** Whether the simulation's state justifies the block. */
export const isValidBlock = (ctx: RunContext, object: StoredObject, reason: string): boolean =>
  VALID_WHEN[reason]?.(ctx, object) ?? false;

/** A newer release series than the spec's has run on a volume of this database. */
function ranNewer({ sim }: RunContext, object: StoredObject): boolean {
  const wanted = Number(seriesOf(specOf(object).version ?? '') ?? Number.POSITIVE_INFINITY);
  return [...sim.machines.values()].some(({ disk }) =>
    [...disk.volumes.values()].some(
      ({ owner, newestRun }) => owner?.clusterUid === object.metadata.uid && Number(newestRun ?? 0) > wanted,
    ),
  );
}

/** A volume of the database has no runtime, and another service on its host may have taken the port. */
function lostItsPort({ sim, scenario }: RunContext, object: StoredObject): boolean {
  const { uid } = object.metadata;
  return [...sim.machines.values()].some(({ disk }) => {
    const services = [...disk.services.values()];
    const idle = [...disk.volumes.values()].some(
      ({ id, owner }) => owner?.clusterUid === uid && !services.some(({ volumeId }) => volumeId === id),
    );
    // After a runtime was removed, another member of the same database may take its port.
    const taken = scenario.faults.some(({ kind }) => kind === 'runtimeGone');
    return idle && services.some(({ owner }) => taken || owner?.clusterUid !== uid);
  });
}
