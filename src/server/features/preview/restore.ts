/** `?dryRun=plan` of a new Restore: its stages, what they destroy, and what it would wait for. */

import type { Plan, PlannedSteps } from '../../../api/preview.ts';
import { refused } from '../../../base/error.ts';
import { type Bytes, type Millis, SECOND } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { SIMILAR_WRITES } from '../../../model/display/revert.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storage/storageHosts.ts';
import { succeeded } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { backupKeyOf } from '../../../mongodb/effects/protection/restore/objects.ts';
import { previewRestore, previewRestoreLoss } from '../../../mongodb/plan/preview/restore.ts';
import { chooseMember, sourceOf } from '../../../mongodb/plan/protection/collectionRestore/checks.ts';
import {
  previewCollection,
  previewLoss,
  swapWarnings,
} from '../../../mongodb/plan/protection/collectionRestore/preview.ts';
import { waitReason } from '../../../mongodb/plan/protection/collectionRestore/progress.ts';
import { collectionRequest } from '../../../mongodb/plan/protection/collectionRestore/replaced.ts';
import { copyWarnings } from '../../../mongodb/plan/protection/collectionRestore/space.ts';
import { acceptRestore } from '../../../mongodb/plan/protection/restore/accept.ts';
import { externalObstacle } from '../../../mongodb/plan/protection/restore/queue.ts';
import type { AcceptedRestore } from '../../../mongodb/plan/protection/restore/types.ts';
import { disruptionsOf } from '../../../mongodb/plan/steps.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { getObject } from '../../objects/objects.ts';
import { requestOf } from '../../objects/restores.ts';
import { sceneOf } from '../../objects/scene.ts';
import { topologyOf } from '../queries/service.ts';
import { findSwapRisks, measureCollections, usedNameWarnings } from './collectionFiles.ts';
import { waitsForLocks } from './planLocks.ts';

const MEASURE_LIMIT: Millis = 10 * SECOND;

/** The disk space for the oplog that a snapshot restore would replay; undefined if no agent can tell. */
async function measureOplog(
  { storages }: ApiDeps,
  cluster: StoredObject<'MongoDB'>,
  { source, time }: Pick<AcceptedRestore, 'source' | 'time'>,
): Promise<Bytes | undefined> {
  if (source?.snapshot === undefined || time === null) return undefined;
  const command = {
    kind: 'measureOplog',
    storage: await storages.resolve(source.namespace, source.storage, source.prefix),
    replicaSets: source.replicaSets.map(({ name }) => name),
    from: source.restoreTo,
    to: time,
    ...(source.continuous && { continuous: true }),
  } as const;
  const [host] = await storages.hostsFor(command, storageHosts({ users: [cluster] }));
  return host === undefined
    ? undefined
    : succeeded(await storages.runOn(host, command, MEASURE_LIMIT)).replayBytes;
}

export async function planRestore(
  deps: ApiDeps,
  object: StoredObject<'Restore'>,
): Promise<PlannedSteps & Partial<Pick<Plan, 'warnings'>>> {
  const { spec } = object;
  const cluster = await getObject(deps, databaseKeyOf(object));
  const backup = await deps.store.get(backupKeyOf(object.metadata.namespace, spec));
  const scene = await sceneOf(deps, cluster);
  const { desired, state, observed } = scene;
  const requested = await requestOf(deps, object.metadata, spec);
  const copy = collectionRequest(state, requested, spec);
  if (copy !== null) {
    const detail = waitReason(scene, copy);
    const waits = detail === null ? [] : [{ on: 'RestoreQueued', detail }];
    if (copy.revert) {
      const isSelection = !copy.replaced && !copy.revert.dropped;
      const warnings = isSelection ? [{ path: 'spec.revert', message: SIMILAR_WRITES }] : [];
      const steps = previewCollection(scene, copy, {});
      return { ...previewLoss(scene, copy), steps, warnings, refusals: [], waits, converges: true };
    }
    const monitor = new AgentMonitor(deps.agents);
    const { members } = await topologyOf(deps, databaseKeyOf(object));
    const [measured, usedNames, replayBytes, risks] = await Promise.all([
      measureCollections(monitor, members, copy.namespaces),
      usedNameWarnings(monitor, members, spec),
      measureOplog(deps, cluster, { source: sourceOf(copy), time: copy.time }).catch(() => undefined),
      copy.replaces ? findSwapRisks(monitor, members, copy.namespaces) : [],
    ]);
    const sizes = { ...measured, replayBytes };
    const warnings = copy.replaced
      ? []
      : copyWarnings(
          scene,
          sourceOf(copy),
          chooseMember(scene, copy),
          sizes,
          copy.replaces && copy.previousData !== 'Discard' ? 2 : 1,
        );
    return {
      ...previewLoss(scene, copy),
      steps: previewCollection(scene, copy, sizes),
      warnings: [
        ...usedNames,
        ...[...warnings, ...swapWarnings(copy, risks)].map((message) => ({
          path: 'spec.namespaces',
          message,
        })),
      ],
      refusals: [],
      waits,
      converges: true,
    };
  }
  const accepted = acceptRestore(scene, requested);
  if (!accepted.ok) throw refused(accepted.error.map(({ message }) => message).join('; '));
  const request = accepted.value;
  const obstacle = externalObstacle(scene, request);
  const locks = disruptionsOf({ kind: 'beginRestore', request }, state, observed, desired);
  const replayBytes = await measureOplog(deps, cluster, request).catch(() => undefined);
  const disruptions = locks.map((lock) => ({ ...lock, step: 1 }));
  return {
    ...previewRestoreLoss(scene, request),
    steps: previewRestore(scene, request, backup?.status?.destination ?? '', replayBytes),
    refusals: [],
    waits: [
      ...(obstacle === null ? [] : [{ on: 'RestoreQueued', detail: obstacle }]),
      ...(await waitsForLocks(deps, cluster, state, { disruptions })),
    ],
    converges: true,
  };
}
