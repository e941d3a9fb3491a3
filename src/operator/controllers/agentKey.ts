/** Provides the key with which a project's agents register. */
import type { Project } from '../opsmanager/project.ts';
import { idOf, type Manifest, ownerLabels } from '../plan/objects.ts';
import { agentKeySecret } from '../plan/statefulSet.ts';
import { decodeSecret } from './reader.ts';
import { encodeSecret, type Scope } from './scope.ts';

/** With Vault, the Secret is a copy: pods mount it, so that they can start while Vault is sealed. */
export async function ensureAgentKey(scope: Scope, project: Project): Promise<void> {
  const { namespace } = scope;
  const { vault, cache } = scope.context;
  const name = agentKeySecret(project.id);
  // The Secret has no owner: like the project, it outlives the resource.
  const labels = ownerLabels(scope.resource.metadata.name);
  const header: Manifest = { apiVersion: 'v1', kind: 'Secret', metadata: { namespace, name, labels } };
  const create = async (agentApiKey: string): Promise<void> => {
    cache.record(await scope.writer.create({ ...header, data: encodeSecret({ agentApiKey }) }));
  };
  if (vault === undefined) {
    if (scope.get('Secret', idOf(header)) === undefined) await project.issueAgentKey(create);
    return;
  }

  const ref = { base: 'database', namespace, name } as const;
  const copy = await scope.content('Secret', idOf(header));
  const mounted = decodeSecret(copy)['agentApiKey'];
  const stored = await vault.read(ref);
  if (stored.data === undefined) {
    const store = (agentApiKey: string): Promise<void> =>
      scope.asLeader(vault).create(ref, { agentApiKey }, stored);
    await (mounted ? store(mounted) : project.issueAgentKey(store));
  }
  const agentApiKey = await scope.value('Secret', namespace, name, 'agentApiKey');
  if (copy === undefined) await create(agentApiKey);
  else if (mounted !== agentApiKey)
    cache.record(await scope.writer.patch(copy, { data: encodeSecret({ agentApiKey }) }));
}
