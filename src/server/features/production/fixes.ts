/** The commands that the production checks suggest. */

import { belay } from '../../../base/commandLine.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { scopeOf } from '../../../mongodb/plan/core/remedyScope.ts';
import { desiredFrom } from '../../../mongodb/plan/index.ts';
import type { Database, Installation } from './observe.ts';

export const kubernetesNamespaceOf = (database: Database): string | undefined =>
  scopeOf(desiredFrom(database)).kubernetesNamespace;

export function patch(database: Database, spec: object): string {
  const { namespace, name } = database.metadata;
  const words = ['patch', 'mongodb', name, '-p', JSON.stringify({ spec })];
  const inKubernetes = kubernetesNamespaceOf(database);
  return inKubernetes ? kubectl(inKubernetes, ...words, '--type', 'merge') : belay(namespace, ...words);
}

/** A command that asks for a bucket, creates a BackupStorage, and continues with `use`. */
export function withNewStorage(
  { storages }: Installation,
  database: Database | undefined,
  use: (storage: string) => string,
): string {
  const { namespace = 'default', name: base = 'state' } = database?.metadata ?? {};
  const taken = new Set(storages.map(({ metadata }) => metadata.name));
  let name = base;
  for (let number = 2; taken.has(`${name}-backups`); number++) name = `${base}-${number}`;
  const storage = `${name}-backups`;
  const files = ['-f', `${storage}.secrets.yaml`, '-f', `${storage}.yaml`];
  const inKubernetes = database && kubernetesNamespaceOf(database);
  return [
    belay(
      inKubernetes ?? namespace,
      'init',
      name,
      '--storage-only',
      ...(inKubernetes ? ['--kubernetes'] : []),
    ),
    inKubernetes ? kubectl(inKubernetes, 'create', ...files) : belay(namespace, 'apply', ...files),
    use(storage),
  ].join(' && ');
}
