/** Lists the directories that a database and its namesakes have on a storage. */
import { posix } from 'node:path';
import { storageLocation } from '../../../../../protocol/storage.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import type { Work } from '../../../core/work.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { succeeded } from '../storage/storages.ts';

export interface Folder extends StoredBackups {
  readonly destination: string;
}

/** Lists the directories of a storage whose path begins with `start`, such as `default/orders-`. */
export async function listFolders(
  { storages, desired, state }: Work,
  name: string,
  start: string,
): Promise<readonly Folder[]> {
  const parent = posix.dirname(start);
  const storage = await storages.resolve(desired.namespace, name, parent);
  const command = { kind: 'list', storage, startingWith: posix.basename(start) } as const;
  const { found } = succeeded(await storages.run(command, storageHosts({ state })));
  return found.map((folder) => ({
    ...folder,
    prefix: `${parent}/${folder.prefix}`,
    destination: `${storageLocation(storage)}/${folder.prefix}`,
  }));
}

export const highestTermIn = (folders: readonly StoredBackups[]): number =>
  Math.max(
    0,
    ...folders.flatMap(({ highestTerm = 0, backups }) => [
      highestTerm,
      // An agent of 0.4.0 reports only these.
      ...backups.map(({ snapshot }) => snapshot?.lastWrite.term ?? 0),
    ]),
  );
