/** `?dryRun=plan`: runs the planner on a current observation without writing. */

import type { PlanAnswer, PlannedSteps } from '../../../api/preview.ts';
import { equalValues } from '../../../base/equal.ts';
import { judgeLosses } from '../../../base/losses.ts';
import type { Loss } from '../../../base/lossKinds.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../../engine/store.ts';
import { blocksOf } from '../../../model/display/summary.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { isMap } from '../../../model/schema/paths.ts';
import { shardRemovalPlanWarnings } from '../../../mongodb/plan/changes/shardRemoval/status.ts';
import { views } from '../../../mongodb/plan/core/interpret.ts';
import type { PlannerInput } from '../../../mongodb/plan/core/planner.ts';
import { NO_IMPACT } from '../../../mongodb/plan/core/stepDefinition.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';
import { clientWarnings, finishWarnings } from '../../../mongodb/plan/external/adoption/status.ts';
import { lossesOf } from '../../../mongodb/plan/losses/losses.ts';
import { operationWait } from '../../../mongodb/plan/operations.ts';
import { patchNotices } from '../../../mongodb/plan/patches/status.ts';
import { rangeWarnings } from '../../../mongodb/plan/preview/archive.ts';
import { withBackupPreview } from '../../../mongodb/plan/preview/backup.ts';
import { cutoverWarnings, withMigrationPreview } from '../../../mongodb/plan/preview/migration.ts';
import { type DetailedPreview, detailedPreview } from '../../../mongodb/plan/preview/preview.ts';
import { sharedHostWarnings } from '../../../mongodb/plan/preview/sharedHosts.ts';
import { monthlyDownloads } from '../../../mongodb/plan/protection/backup/catalog/readBackStatus.ts';
import { conversionWarnings } from '../../../mongodb/plan/protection/backup/conversion.ts';
import { syncWarnings } from '../../../mongodb/plan/repair/initialSync.ts';
import type { ApiDeps } from '../../deps.ts';
import { asAdoptionWarning } from '../../objects/adoption.ts';
import { unconfirmedRetention } from '../../objects/losses.ts';
import type { Applied } from '../../objects/objects.ts';
import type { AdmittedOperation } from '../../objects/operationDocuments.ts';
import { fcvWarnings } from '../../objects/rehearsals.ts';
import { sceneOf } from '../../objects/scene.ts';
import { differences } from '../../objects/specChanges.ts';
import { adoptionPlanWarnings, certificateRefusals } from './adoption.ts';
import { planCompaction } from './compaction.ts';
import { expectationsOf, withExpected } from './durations.ts';
import { waitsForLocks } from './planLocks.ts';
import { lastRehearsal, planRehearsal } from './rehearsal.ts';
import { planRestore } from './restore.ts';
import { siteWarnings } from './sites.ts';

/** Previews applying a document. */
export async function planDocument(
  deps: ApiDeps,
  applied: Applied,
  current: StoredObject | null,
): Promise<PlanAnswer> {
  const { object, name, losses = [] } = applied;
  if (name === null)
    return {
      kind: 'Nothing',
      namespace: '',
      name: '',
      generation: { from: null, to: 0 },
      changes: [],
      steps: [],
      refusals: [],
      warnings: applied.warnings,
      converges: true,
    };
  const changes =
    object === null ? [] : differences(current?.spec ?? null, object.spec, 'spec').slice(0, MAX_CHANGES);
  const from = current?.metadata.generation ?? null;
  const to = from === null ? 1 : changes.length > 0 ? from + 1 : from;
  const { warnings = [], ...steps } = await planSteps(deps, applied, name, current, to);
  return {
    kind: name.kind,
    namespace: name.namespace,
    name: name.name,
    // A Secret has no stored object, and so no generation.
    ...(current === null &&
      applied.outcome !== 'created' && { about: `${name.kind} ${name.namespace}/${name.name}` }),
    // The defaults in the spec of a watched set do not describe it.
    changes:
      current === null || isWatched(current) !== isWatched(object) ? [] : changes.map(withoutUnusedPitr),
    losses,
    ...unconfirmedRetention(losses),
    warnings: [...applied.warnings, ...warnings],
    generation: { from, to },
    ...steps,
  };
}

async function planSteps(
  deps: ApiDeps,
  { object, outcome }: Applied,
  { kind, name }: ObjectKey,
  current: StoredObject | null,
  generation: number,
): Promise<PlannedSteps & Partial<Pick<PlanAnswer, 'warnings'>>> {
  if (isKind(object, 'Restore') && current === null) return planRestore(deps, object);
  if (isKind(object, 'Rehearsal') && current === null) return planRehearsal(deps, object);
  if (isKind(object, 'MongoDB') && !isWatched(object)) {
    const rehearsal =
      isKind(current, 'MongoDB') && !isWatched(current) && lastRehearsal(deps, current, object.spec.version);
    return { ...(await previewOf(deps, object, current, generation)), ...rehearsal };
  }
  const step = { number: 1, verb: 'store', targets: [name], detail: `store this ${kind}`, ...NO_IMPACT };
  const steps = outcome === 'unchanged' ? [] : [{ ...step, reason: 'Requested' }];
  return { steps, refusals: [], converges: true };
}

/** A deletion has only losses, and no steps. */
export const planDeletion = ({ kind, namespace, name }: ObjectKey, losses: readonly Loss[]): PlanAnswer => ({
  ...{ kind, namespace, name, about: `deletion of ${kind} ${namespace}/${name}`, losses },
  ...{
    generation: { from: null, to: null },
    changes: [],
    steps: [],
    refusals: [],
    warnings: [],
    converges: true,
  },
});

/** Previews an operation. */
export async function planOperation(
  deps: ApiDeps,
  { operation, cluster }: AdmittedOperation,
): Promise<PlanAnswer> {
  const scene = await sceneOf(deps, cluster);
  const { desired, state, observed, now } = scene;
  const { spec } = operation;
  const request = {
    uid: 'planned',
    name: operation.metadata.name,
    spec: operation.spec,
    createdAt: now,
    cancelRequested: false,
  };
  const asked = { ...observed, requests: [...observed.requests, request] };
  const seen = withMigrationPreview(
    detailedPreview(asked, desired, state, now),
    desired,
    now,
    operation.spec,
  );
  const over = seen.state.ended.find((e) => e.uid === request.uid);
  const why = over === undefined ? (operationWait({ ...seen, desired, now }, request) ?? '') : '';
  const isReached = over?.state === 'Succeeded' && over.startedAt === null;
  // The prediction cannot tell when a repair ends a block, such as that of a lost majority.
  const isOvercome = (block: string): boolean =>
    over?.state === 'Succeeded' && blocksOf(cluster.status ?? {}).some(({ reason }) => reason === block);
  // An abort ends in the block AdoptionAborted, which is its goal.
  const aborted = operation.spec.type === 'AbortAdoption' && over?.state === 'Succeeded';
  const waits: DetailedPreview['waits'] =
    why === '' ? seen.waits : [{ on: 'OperationInProgress', detail: why }, ...seen.waits];
  return {
    kind: operation.kind,
    namespace: operation.metadata.namespace,
    name: operation.metadata.name,
    about: `${operation.spec.type} of ${cluster.metadata.namespace}/${cluster.metadata.name}`,
    generation: { from: null, to: 1 },
    changes: [],
    losses: isReached ? [] : judgeLosses(lossesOf({ type: 'Operate', spec, database: cluster }), {}),
    ...(operation.spec.type === 'Compact' &&
      (await planCompaction(deps, cluster, operation.spec.collections))),
    warnings: [
      ...adoptionPlanWarnings({ desired, state, observed }, operation.spec.type),
      ...(operation.spec.type === 'RaiseFCV'
        ? [...fcvWarnings(deps, cluster), ...backupWarnings(scene)]
        : []),
      ...rangeWarnings(scene, seen.steps),
      ...(spec.type === 'Replace' || spec.type === 'Move'
        ? await siteWarnings(deps, cluster, cluster, seen)
        : []),
      ...sharedHostWarnings(scene, seen.state),
      ...cutoverWarnings(scene, operation.spec),
      ...(spec.type === 'Resync' || spec.type === 'Replace' || spec.type === 'Move'
        ? syncWarnings(scene, spec.member)
        : []),
    ],
    // The cluster's current blocks do not belong to an operation that has not started.
    ...(await annotatePlan(deps, cluster, state, {
      ...seen,
      waits,
      refusals: why === '' && !aborted ? seen.refusals.filter(({ by }) => !isOvercome(by)) : [],
    })),
    // The preview cannot predict the agent's report that ends a cutover.
    converges:
      operation.spec.type === 'Cutover'
        ? seen.refusals.length === 0
        : over?.state === 'Succeeded' && (seen.converges || aborted),
  };
}

const backupWarnings = (scene: PlannerInput): PlanAnswer['warnings'] =>
  conversionWarnings(scene).map(({ message }) => ({ path: 'spec.backup', message }));

/** Warnings about the monthly downloads. Only a plan that changes the backups repeats their cost. */
const downloadWarnings = (
  scene: PlannerInput,
  { spec }: StoredObject<'MongoDB'>,
  current: StoredObject | null,
): PlanAnswer['warnings'] =>
  isKind(current, 'MongoDB') && equalValues(current.spec.backup, spec.backup)
    ? []
    : monthlyDownloads(scene).map((message) => ({ path: 'spec.backup.proof.readBackPeriod', message }));

/** Keeps the diff readable. */
const MAX_CHANGES = 50;

async function previewOf(
  deps: ApiDeps,
  object: StoredObject<'MongoDB'>,
  current: StoredObject | null,
  generation: number,
): Promise<PlannedSteps & Pick<PlanAnswer, 'warnings'>> {
  const metadata = { ...object.metadata, uid: current?.metadata.uid ?? 'new', generation };
  const scene = await sceneOf(deps, { ...object, metadata });
  const { observed, desired, state, now } = scene;
  const planned = withMigrationPreview(detailedPreview(observed, desired, state, now), desired, now);
  const preview = withBackupPreview(planned, desired, now);
  const warnings = [
    ...clientWarnings({ observed, desired, state }),
    ...finishWarnings({ ...preview, desired, now, all: views(preview.state, preview.observed) }),
  ].map(asAdoptionWarning);
  const refusals = await certificateRefusals(deps, { observed, desired, state }, preview);
  const checked = refusals.length === 0 ? preview : { ...preview, refusals, converges: false };
  return {
    ...(await annotatePlan(deps, { ...object, metadata }, state, checked)),
    warnings: [
      ...adoptionPlanWarnings({ observed, desired, state }),
      ...shardRemovalPlanWarnings(scene).map((message) => ({ path: 'spec.shardCount', message })),
      ...patchNotices(scene).map((message) => ({ path: 'spec.maintenance.patches', message })),
      ...backupWarnings(scene),
      ...downloadWarnings(scene, object, current),
      ...rangeWarnings(scene, preview.steps),
      ...sharedHostWarnings(scene, planned.state),
      ...(await siteWarnings(deps, isKind(current, 'MongoDB') ? current : null, object, planned)),
      ...warnings,
    ],
  };
}

/** Adds duration estimates and blocking maintenance tasks. */
async function annotatePlan(
  deps: ApiDeps,
  cluster: StoredObject,
  state: State,
  { observed: _, state: __, disruptions, ...seen }: DetailedPreview,
): Promise<PlannedSteps> {
  const clusterUid = cluster.metadata.uid;
  const expected = expectationsOf(await deps.store.journal({ clusterUid, limit: JOURNAL_ROWS }));
  const steps = withExpected(seen.steps, expected);
  const locks = await waitsForLocks(deps, cluster, state, { disruptions });
  return { ...seen, steps, waits: [...seen.waits, ...locks] };
}

/** The journal's retention per cluster. */
const JOURNAL_ROWS = 500;

/** A new `spec.backup` with a recovery window would show `pitr.enabled: false`, a default that concerns only PBM. */
function withoutUnusedPitr(change: ReturnType<typeof differences>[number]): typeof change {
  if (change.path !== 'spec.backup' || !isMap(change.to) || change.to['recoveryWindow'] === undefined)
    return change;
  const { pitr: _, ...to } = change.to;
  return { ...change, to };
}
