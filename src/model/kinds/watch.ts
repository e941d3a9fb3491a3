import { belay } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { DEFAULT_NAMESPACE } from '../schema/meta.ts';
import { isMap, type Loose, mapAt, textAt, valueAt } from '../schema/paths.ts';

/** The keys of the Secret that `spec.watch.secretRef` names. */
export const WATCH_KEYS = { uri: 'connectionString', caPem: 'ca.crt', clientPem: 'client.pem' } as const;

export const isWatched = (database: { readonly spec?: unknown } | null | undefined): boolean =>
  isMap(mapAt(database, 'spec')['watch']);

const adoptCommand = (namespace: string, name: string): string =>
  belay(namespace, 'adopt', name, '--keyfile', 'FILE');

export const watchedText = (namespace: string, name: string): string =>
  `${name} is only watched, so Belay cannot change it or log in for you; to manage it, run ${adoptCommand(namespace, name)}`;

/** The fields that mean something for a watched replica set. */
const WATCHED_FIELDS = ['type', 'members', 'replicaSetName', 'version', 'watch', 'maintenance', 'timing'];

/** `defaults` is a spec without optional fields, with its defaults filled in. */
export function watchProblems(spec: Loose, defaults: Loose): readonly Problem[] {
  const paths = [
    ...Object.keys(spec).flatMap((field) => (WATCHED_FIELDS.includes(field) ? [] : [[field]])),
    ['maintenance', 'windows'],
    ['maintenance', 'autoReplaceAfter'],
    ['maintenance', 'acknowledgedAdvisories'],
    ['maintenance', 'patches'],
    ['maintenance', 'shardRemoval'],
  ];
  return paths
    .filter((path) => valueAt(spec, path) !== undefined)
    .filter((path) => !equalValues(valueAt(spec, path), valueAt(defaults, path)))
    .map((path) => ({
      path: `spec.${path.join('.')}`,
      message: 'cannot be combined with spec.watch: Belay does not change a watched replica set',
    }));
}

/** For a change from or to a watched database. Without `spec.adoption`, Belay would create an empty one in its place. */
export function watchChangeProblems(before: Loose, next: Loose): readonly Problem[] {
  const name = textAt(before, 'metadata', 'name') ?? 'NAME';
  const namespace = textAt(before, 'metadata', 'namespace') ?? DEFAULT_NAMESPACE;
  if (!isWatched(before))
    return [{ path: 'spec.watch', message: 'cannot be added to a database that Belay manages' }];
  if (next['watch'] !== undefined || next['adoption'] !== undefined) return [];
  const message = `can only be replaced by spec.adoption: run ${adoptCommand(namespace, name)}; to stop watching, delete ${name}, which leaves the replica set as it is`;
  return [{ path: 'spec.watch', message }];
}
