/** Formats the kubectl commands that Belay suggests for a database that the operator manages. */
import { commandLine } from '../../base/commandLine.ts';

export const kubectl = (namespace: string, ...words: readonly string[]): string =>
  commandLine('kubectl', ...words, '-n', namespace);

/** Creates a belay.dev resource for the database. Its name is generated, so the command can be repeated. */
export function kubectlCreate(
  namespace: string,
  database: string,
  kind: 'Operation' | 'Backup' | 'Restore',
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
