/** Warns in a plan if the new names of a collection restore are taken, because the restore would then fail. */

import type { Problem } from '../../../base/error.ts';
import { formatList } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { databaseOf, isWholeDatabase, newNameOf } from '../../../model/kinds/restoreNames.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { askReplicaSets } from '../queries/members.ts';
import { topologyOf } from '../queries/service.ts';

/** It is no refusal, because a name can be free by the time of the restore. The restore checks the names again. */
export async function usedNameWarnings(
  deps: ApiDeps,
  restore: StoredObject<'Restore'>,
): Promise<readonly Problem[]> {
  const { namespaces: from, restoreAs: to } = restore.spec;
  if (to === undefined) return [];
  const namespaces = from.map((name) => newNameOf({ from, to }, name));
  const monitor = new AgentMonitor(deps.agents);
  const { members } = await topologyOf(deps, databaseKeyOf(restore));
  const { answers } = await askReplicaSets(members, ({ host, serviceId }) =>
    monitor.ask<'collectionFiles'>(host, { kind: 'collectionFiles', serviceId, namespaces }),
  );
  const used = [...new Set(answers.flatMap(({ value }) => value.found))];
  const collections = used.filter((name) => !isWholeDatabase(name));
  const databases = used.filter(isWholeDatabase).map(databaseOf);
  const remedy = 'choose another name, or replace the collections (--replace)';
  const messages = [
    collections.length > 0 &&
      `${formatList(collections)} already exist${collections.length === 1 ? 's' : ''}, so the restore will fail; ${remedy}`,
    databases.length > 0 &&
      `there are collections in ${formatList(databases)}, and the restore fails if it needs one of their names; ${remedy}`,
  ];
  return messages.flatMap((message) => (message ? { path: 'spec.restoreAs', message } : []));
}
