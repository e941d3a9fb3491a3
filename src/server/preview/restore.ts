/** `?dryRun=plan` of a new Restore: its stages, what they destroy, and what it would wait for. */
import { BelayError } from '../../base/error.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { Backup, Restore } from '../../model/kinds/backup.ts';
import { backupKeyOf, restoreRequest } from '../../mongodb/effects/restore/objects.ts';
import { disruptionsOf, views } from '../../mongodb/plan/index.ts';
import { formatTime } from '../../mongodb/plan/restore/checks.ts';
import { restoreObstacle } from '../../mongodb/plan/restore/planner.ts';
import { previewRestore } from '../../mongodb/plan/restore/preview.ts';
import { getObject } from '../admission/objects.ts';
import { sceneOf } from '../admission/operationDocuments.ts';
import { restoreTarget } from '../admission/restores.ts';
import type { ApiDeps } from '../deps.ts';
import { waitsForLocks } from './planLocks.ts';

export async function planRestore(
  deps: ApiDeps,
  object: StoredObject,
): Promise<Readonly<Record<string, unknown>>> {
  const spec = object.spec as Restore['spec'];
  const cluster = await getObject(deps, restoreTarget(object.metadata.namespace, spec));
  const backup = await getObject(deps, backupKeyOf(object.metadata.namespace, spec));
  const { source, ...fields } = restoreRequest(object.metadata, spec, backup);
  if ('unavailable' in source) throw new BelayError('Refused', source.unavailable, { retry: 'never' });
  const request = { ...fields, source };
  const { desired, state, observed, now } = await sceneOf(deps, cluster);
  const scene = { desired, state, observed, now, all: views(state, observed) };
  const obstacle = restoreObstacle(scene);
  const locks = disruptionsOf({ kind: 'beginRestore', request }, state, observed, desired);
  const lost =
    source.prefix === state.backupPrefix
      ? `writes after ${formatTime(request.time ?? source.restoreTo)} are lost`
      : `they are replaced by those of ${source.database}`;
  return {
    destroys: `the contents of ${request.namespaces.join(', ') || 'all databases'} in ${desired.namespace}/${desired.name}: ${lost}`,
    steps: previewRestore(scene, request, (backup.status as Backup['status'])?.destination ?? ''),
    refusals: [],
    waits: [
      ...(obstacle === null ? [] : [{ on: 'RestoreQueued', detail: obstacle }]),
      ...(await waitsForLocks(deps, cluster, state, {
        disruptions: locks.map((lock) => ({ ...lock, step: 1 })),
      })),
    ],
    converges: true,
  };
}
