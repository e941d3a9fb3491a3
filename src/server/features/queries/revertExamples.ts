/** Fetches the examples of a preview from the member that has run it. The control plane stores no values of documents. */

import type { ObjectKey } from '../../../engine/store.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { requestIdOf } from '../../../mongodb/plan/protection/collectionRestore/checks.ts';
import type { RevertExample } from '../../../protocol/revert.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { getObject } from '../../objects/objects.ts';
import { askMembers } from './members.ts';

export async function revertExamples(
  deps: ApiDeps,
  key: ObjectKey<'Restore'>,
): Promise<readonly RevertExample[]> {
  const restore = await getObject(deps, key);
  const { members = [] } = (await getObject(deps, databaseKeyOf(restore))).status ?? {};
  const [monitor, requestId] = [new AgentMonitor(deps.agents), requestIdOf(restore.metadata.uid)];
  const { answers } = await askMembers(members, ({ host, serviceId }) =>
    monitor.ask<'revertExamples'>(host, { kind: 'revertExamples', serviceId, requestId }),
  );
  return answers.find(({ value }) => value.length > 0)?.value ?? [];
}
