/** Runs restore drills. The scratch database is an ordinary clone, which the MongoDB reconciler creates and deletes. */

import { randomUUID } from 'node:crypto';
import { equalValues } from '../../../base/equal.ts';
import { asBelayError, BelayError, ignoring } from '../../../base/error.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { sharedHosts } from '../../../channel/dedicatedHosts.ts';
import { keyOf } from '../../../engine/informer.ts';
import type { Reconciler } from '../../../engine/provider.ts';
import {
  eventOn,
  type Fence,
  type NewEvent,
  type ObjectKey,
  type StoredObject,
} from '../../../engine/store.ts';
import { saveResults } from '../../../engine/tasks.ts';
import { API_VERSION } from '../../../model/index.ts';
import type { DrillStatus } from '../../../model/kinds/drill.ts';
import { destinationStorages } from '../../../model/kinds/recoveryWindow.ts';
import {
  DRILL_FAILURE_ANNOTATION,
  DRILL_FINALIZER,
  VALIDATED_ANNOTATION,
} from '../../../mongodb/effects/core/names.ts';
import { findSystemLogin } from '../../../mongodb/effects/core/systemLogin.ts';
import { databaseKeyOf, storageNamesOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';
import { precedesRestore } from '../../../mongodb/plan/protection/backup/catalog/backups.ts';
import { desiredBackup, KEEP_BACKUPS_ANNOTATION } from '../../../mongodb/plan/protection/backup/desired.ts';
import {
  concluded,
  type DrillAction,
  type DrillInput,
  hasEnded,
  planDrill,
  withCheck,
} from '../../../mongodb/plan/protection/drill/plan.ts';
import {
  isScratchDatabase,
  SCHEDULED_LABEL,
  SCRATCH_ANNOTATION,
  withResult,
} from '../../../mongodb/plan/protection/drill/summary.ts';
import { dataCheckSchema } from '../../../protocol/dataCheck.ts';
import { admit } from '../../objects/admission.ts';
import { withExactVersion } from '../../objects/versions.ts';
import { type DrillDeps, objectsOf } from './objects.ts';

const POLL: Millis = SECOND;
const COMMAND_LIMIT: Millis = 10 * SECOND;
/** Finished drills kept per database. */
const HISTORY = 10;
const PHASES = { Waiting: 'Pending', Running: 'Reconciling', Succeeded: 'Ready', Failed: 'Failed' } as const;

interface Work extends DrillDeps {
  readonly drill: StoredObject<'RestoreDrill'>;
  readonly source: StoredObject<'MongoDB'> | null;
  readonly scratch: StoredObject<'MongoDB'> | null;
  readonly input: DrillInput;
  readonly fence: Fence;
}

export const drillReconciler = (deps: DrillDeps): Reconciler => ({
  kind: 'RestoreDrill',
  reconcile: async (uid) => {
    const work = await observe(deps, uid);
    if (work === null) return null;
    const status = await advance(work).catch(ignoring('Conflict'));
    const progressed = status !== undefined && status.stage !== work.input.status.stage;
    return deps.clock.now() + (progressed ? 0 : POLL);
  },
});

/** Reads the drill and its databases from the store, because a stale copy would repeat a stage or skip the cleanup. */
async function observe(deps: DrillDeps, uid: string): Promise<Work | null> {
  const { engine, store, agents, clock } = deps;
  const cached = engine.informer.byUid(uid, 'RestoreDrill');
  const fence = engine.leases.fence(uid);
  if (cached === null || fence === null || hasEnded(cached.status ?? {})) return null;
  const drill = await store.get(keyOf(cached));
  if (drill?.metadata.uid !== uid || hasEnded(drill.status ?? {})) return null;
  const status = drill.status ?? {};
  const key = databaseKeyOf(drill);
  const source = await store.get(key);
  const named = status.scratch === undefined ? null : await store.get({ ...key, name: status.scratch });
  const scratch = named !== null && isScratchOf(drill, named) ? named : null;
  const drills = objectsOf(deps, 'RestoreDrill', key);
  const first = drills.find((other) => !hasEnded(other.status ?? {})) ?? drill;
  // A restore that fails for lack of a mount would mark an intact backup.
  const unmounted = (source === null ? [] : storageNamesOf(source)).flatMap((name) => {
    const storage = engine.informer.get({ ...key, kind: 'BackupStorage', name });
    return storage?.status?.hostsWithoutMarker ?? [];
  });
  const savesOplog = source !== null && desiredBackup(source.spec, key.name).backup?.pitr === true;
  const stored =
    savesOplog && status.scratch === undefined ? await store.loadState(source.metadata.uid) : null;
  const input: DrillInput = {
    ...lifecycleOf(drill),
    now: clock.now(),
    spec: drill.spec,
    status,
    source: databaseOf(source),
    scratch: databaseOf(scratch),
    restore: (scratch && objectsOf(deps, 'Restore', scratch.metadata)[0]?.status) ?? {},
    backups: objectsOf(deps, 'Backup', key).map((backup) => ({
      name: backup.metadata.name,
      status: deps.archiveEnds.current(backup).status ?? {},
      type: backup.spec.type,
      isAbandoned: stored !== null && precedesRestore(stored.value as State, backup.status ?? {}),
    })),
    earlier: drills.map((other) => other.status ?? {}).filter(hasEnded),
    ahead: first.metadata.uid === uid ? null : first.metadata.name,
    yieldsTo: drill.metadata.labels[SCHEDULED_LABEL] && openRequest(deps, key),
    hosts: sharedHosts(agents).flatMap(({ connected, facts }) =>
      connected && !facts.simulated && !unmounted.includes(facts.name) ? facts : [],
    ),
  };
  return { ...deps, drill, source, scratch, input, fence };
}

/** Operations that copy a member's data. */
const COPYING_OPERATIONS: readonly string[] = ['Resync', 'Replace', 'Move'];

/** An unfinished restore or repair of the database. */
function openRequest(deps: DrillDeps, database: ObjectKey): string | undefined {
  const repairs = objectsOf(deps, 'Operation', database).filter(({ spec }) =>
    COPYING_OPERATIONS.includes(spec.type),
  );
  const request = [...objectsOf(deps, 'Restore', database), ...repairs].find(({ status }) =>
    ['Waiting', 'Running'].includes(status?.state ?? 'Waiting'),
  );
  return request && `${request.kind.toLowerCase()} ${request.metadata.name}`;
}

/** The operator creates its scratch database without the annotation, and deletes it itself. */
function isScratchOf(
  drill: StoredObject<'RestoreDrill'>,
  { metadata, spec }: StoredObject<'MongoDB'>,
): boolean {
  const { kubernetes, dataSource } = spec;
  if (kubernetes === undefined) return metadata.annotations[SCRATCH_ANNOTATION] === drill.metadata.uid;
  const { backup, startedAt = '' } = drill.status ?? {};
  return dataSource?.backup === backup && Date.parse(metadata.creationTimestamp) >= Date.parse(startedAt);
}

const lifecycleOf = ({ metadata }: StoredObject): Pick<DrillInput, 'uid' | 'createdAt' | 'deleting'> => ({
  uid: metadata.uid,
  createdAt: Date.parse(metadata.creationTimestamp),
  deleting: metadata.deletionTimestamp !== null,
});

const databaseOf = (object: StoredObject<'MongoDB'> | null): DrillInput['source'] =>
  object && { ...lifecycleOf(object), spec: object.spec, status: object.status ?? {} };

async function advance(work: Work): Promise<DrillStatus> {
  const { store, drill, source, input, fence } = work;
  const { uid, name, generation } = drill.metadata;
  const restored = input.backups.find((backup) => backup.name === input.status.backup);
  // The result is recorded before the cleanup, which may have to wait for a host.
  if (
    source !== null &&
    source.metadata.uid === input.status.sourceUid &&
    input.status.checkedAt !== undefined
  ) {
    const storage = restored?.status.storage ?? drill.spec.storage;
    const drills = withResult(
      source.results?.drills ?? {},
      name,
      input.status,
      storage,
      destinationStorages(source.spec),
      restored?.status,
    );
    await saveResults({ store, informer: work.engine.informer }, fence, source, { drills });
  }
  await markScratch(work);
  await markBackup(work);
  const status = await perform(work, planDrill(input));
  const phase = input.deleting ? 'Deleting' : PHASES[status.state ?? 'Waiting'];
  const value = { ...status, phase, observedGeneration: generation, conditions: [], warnings: [] };
  const key = keyOf(drill);
  await store.commit({
    fence,
    status: [{ key, uid, value }],
    ...(hasEnded(status) && {
      releases: [{ key, uid, finalizer: DRILL_FINALIZER }],
      events: resultEvents(work, status),
    }),
  });
  return status;
}

/** Alerts leave out a marked database. */
async function markScratch({ store, drill, scratch }: Work): Promise<void> {
  if (scratch === null || isScratchDatabase(scratch.metadata.annotations)) return;
  const annotations = { ...scratch.metadata.annotations, [SCRATCH_ANNOTATION]: drill.metadata.uid };
  await store.update(keyOf(scratch), { annotations }, scratch.metadata.resourceVersion);
}

/** A drill that failed for another reason, such as its time limit, says nothing about the backup. Nor does one that skipped a file. */
async function markBackup({ store, drill, input: { status } }: Work): Promise<void> {
  const { namespace, name } = drill.metadata;
  const isProof = status.collections !== undefined && !status.oplogFile?.skippedBytes;
  if (!status.unrestorable && !isProof) return;
  const backup = await store.get({ kind: 'Backup', namespace, name: status.backup ?? '' });
  if (backup === null) return;
  const {
    [DRILL_FAILURE_ANNOTATION]: _,
    [VALIDATED_ANNOTATION]: __,
    ...others
  } = backup.metadata.annotations;
  const annotations = status.unrestorable
    ? { ...others, [DRILL_FAILURE_ANNOTATION]: `drill ${name} failed: ${status.failure}` }
    : { ...others, [VALIDATED_ANNOTATION]: 'true' };
  if (!equalValues(annotations, backup.metadata.annotations))
    await store.update(keyOf(backup), { annotations }, backup.metadata.resourceVersion);
}

function resultEvents(
  { drill, source, input }: Work,
  { state, message, checkedAt }: DrillStatus,
): readonly NewEvent[] {
  if (checkedAt === undefined) return [];
  const type = state === 'Succeeded' ? 'Normal' : 'Warning';
  const text = `${drill.metadata.name}: ${message}`;
  return [{ ...eventOn(source ?? drill), type, reason: `Drill${state}`, message: text, at: input.now }];
}

async function perform(work: Work, action: DrillAction): Promise<DrillStatus> {
  const { store, scratch, input } = work;
  switch (action.kind) {
    case 'report':
      return action.status;
    case 'createScratch':
      return createScratch(work, action.name, action.spec);
    case 'check':
      return check(work, action);
    case 'deleteScratch':
      if (scratch !== null)
        await store.update(keyOf(scratch), { delete: true }, scratch.metadata.resourceVersion);
      return input.status;
    case 'requeue':
    case 'finish':
      await deleteRecords(work);
      return action.status;
  }
}

async function createScratch(work: Work, name: string, spec: unknown): Promise<DrillStatus> {
  const { store, drill, input } = work;
  const metadata = { name, namespace: drill.metadata.namespace, labels: { 'belay.dev/drill': 'true' } };
  const { document } = await withExactVersion(
    { ...work, informer: work.engine.informer },
    { apiVersion: API_VERSION, kind: 'MongoDB', metadata, spec },
    null,
  );
  try {
    const admitted = admit(document, null, input.now);
    if (admitted.kind === 'object') {
      const { key, labels, finalizers } = admitted;
      const annotations = {
        ...admitted.annotations,
        [SCRATCH_ANNOTATION]: input.uid,
        [KEEP_BACKUPS_ANNOTATION]: 'true',
      };
      await store.create({ ...key, spec: admitted.object.spec, labels, annotations, finalizers });
    }
    return input.status;
  } catch (error) {
    if (!(error instanceof BelayError && ['Invalid', 'AlreadyExists'].includes(error.code))) throw error;
    const reason =
      error.problems.map(({ path, message }) => `${path} ${message}`).join('; ') || error.message;
    return concluded(input, { failure: `cannot create the scratch database: ${reason}` });
  }
}

/** Errors in reaching the member are retried until the drill's time limit. */
async function check(
  { agents, secrets, input, fence }: Work,
  { host, serviceId, command }: Extract<DrillAction, { kind: 'check' }>,
): Promise<DrillStatus> {
  const retry = (reason: string): DrillStatus => ({
    ...input.status,
    message: `retrying the check: ${reason}`,
  });
  try {
    const as = input.scratch && (await findSystemLogin(secrets, input.scratch.uid, 'databaseAdmin'));
    if (as === null) return retry('the password of databaseAdmin is missing');
    const request = { ...command, as };
    const outcome = await agents.run({ host, serviceId }, request, {
      timeoutMillis: COMMAND_LIMIT,
      stepId: randomUUID(),
      fence,
    });
    return outcome.kind === 'done'
      ? withCheck(input, dataCheckSchema.parse(outcome.result))
      : retry(outcome.message);
  } catch (error) {
    return retry(asBelayError(error).message);
  }
}

/** Deletes the Restore that filled the scratch database, and the oldest finished drills. */
async function deleteRecords(work: Work): Promise<void> {
  const { store, drill, input } = work;
  const key = databaseKeyOf(drill);
  const scratch = { ...key, name: input.status.scratch ?? '' };
  const restores = objectsOf(work, 'Restore', scratch);
  const orphaned = restores.length > 0 && (await store.get(scratch)) === null ? restores : [];
  const old = objectsOf(work, 'RestoreDrill', key)
    .filter((other) => hasEnded(other.status ?? {}))
    .slice(0, 1 - HISTORY);
  for (const object of [...orphaned, ...old])
    await store
      .update(keyOf(object), { delete: true }, object.metadata.resourceVersion)
      .catch(ignoring('NotFound'));
}
