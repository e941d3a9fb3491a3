/** Formats the kubectl commands that Belay suggests for a database that the operator manages. */
import { commandLine } from '../../base/commandLine.ts';

export const kubectl = (namespace: string, ...words: readonly string[]): string =>
  commandLine('kubectl', ...words, '-n', namespace);

/** Creates a belay.dev resource for the database. Its name is generated, so the command can be repeated. */
export function kubectlCreate(
  namespace: string,
  database: string,
  kind: 'Operation' | 'Backup' | 'Restore' | 'RestoreDrill',
  spec: Readonly<Record<string, unknown>> = {},
): string {
  const manifest = {
    apiVersion: 'belay.dev/v1',
    kind,
    metadata: { generateName: `${database}-${String(spec['type'] ?? kind).toLowerCase()}-` },
    spec: { mongodbResourceRef: { name: database }, ...spec },
  };
  return `${commandLine('echo', JSON.stringify(manifest))} | ${kubectl(namespace, 'create', '-f', '-')}`;
}

/** Unlike `kubectl delete pod`, an eviction is refused while the replica set needs the member. */
export function kubectlEvict(namespace: string, pod: string): string {
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } };
  const path = `/api/v1/namespaces/${namespace}/pods/${pod}/eviction`;
  return `${commandLine('echo', JSON.stringify(eviction))} | ${commandLine('kubectl', 'create', '--raw', path, '-f', '-')}`;
}
