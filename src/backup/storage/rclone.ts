/** The files of a storage in Azure Blob Storage, in Google Cloud Storage or on an SFTP server. */

import { randomUUID } from 'node:crypto';
import { dirname } from 'node:path';
import type { Readable } from 'node:stream';
import { succeeds } from '../../base/attempt.ts';
import type { RcloneStorage } from '../../protocol/storage.ts';
import { renameDurably } from '../../system/durable.ts';
import { nullIfMissing } from './fileCalls.ts';
import {
  type ByteRange,
  contentOf,
  insideStorage,
  PARALLEL,
  type Pace,
  rangeHeader,
  type StorageFiles,
  type StoredFile,
} from './files.ts';
import { FOLDER } from './rcloneConfig.ts';
import { RcloneServer } from './rcloneServer.ts';
import { resuming } from './resuming.ts';
import type { Patience } from './retries.ts';
import type { SftpFlusher } from './sftpFlush.ts';

const BUCKET_REQUESTS = 16;

interface Item {
  readonly Path: string;
  readonly Size: number;
  readonly ModTime: string;
  readonly IsDir: boolean;
  readonly Tier?: string;
}

const fileOf = ({ Path, Size, ModTime, IsDir, Tier }: Item): StoredFile =>
  IsDir
    ? { key: `${Path}/`, size: 0, version: '' }
    : { key: Path, size: Size, version: `${Size} ${ModTime}`, cold: Tier === 'Archive' };

const remoteOf = (key: string): string => insideStorage(key).replace(/\/$/, '');

/** Null if the bucket does not exist or, on an SFTP server, the directory. */
async function listing(
  server: RcloneServer,
  directory: string,
  recurse: boolean,
): Promise<readonly StoredFile[] | null> {
  const parameters = { remote: remoteOf(directory), opt: { recurse, filesOnly: recurse, noMimeType: true } };
  const answer = await server
    .call<{ list: readonly Item[] }>('operations/list', parameters)
    .catch(nullIfMissing);
  return answer?.list.map(fileOf) ?? null;
}

/** Uploads a file, and returns its size. */
const upload = async (
  server: RcloneServer,
  key: string,
  data: Parameters<StorageFiles['write']>[1],
): Promise<number> =>
  typeof data === 'string' || Buffer.isBuffer(data)
    ? server.upload(remoteOf(key), data)
    : server.uploadStream(remoteOf(key), data);

function bucketFiles(server: RcloneServer): StorageFiles {
  const stat = async (key: string): Promise<StoredFile> => {
    const parameters = { remote: remoteOf(key), opt: { filesOnly: true } };
    const { item } = await server.call<{ item: Item | null }>('operations/stat', parameters);
    if (item === null) throw new Error(`${key} does not exist`);
    return fileOf(item);
  };
  const stream = async (key: string, range?: ByteRange): Promise<Readable | null> => {
    const remote = remoteOf(key);
    const first = await server.download(remote, range && { range: rangeHeader(range) }).catch(nullIfMissing);
    if (first === null) return null;
    return resuming(server.requests, first, async (offset) => {
      const body = await server.download(remote, { range: rangeHeader(range, offset) });
      const isSame = body.headers['last-modified'] === first.headers['last-modified'];
      return { body, continues: body.statusCode === 206 && isSame };
    });
  };
  return {
    async *list(directory, options) {
      const found = await listing(server, directory, !options?.shallow);
      if (found === null) throw new Error('the bucket or container does not exist; create it');
      yield* found;
    },
    isArchived: async (key) => (await stat(key)).cold === true,
    read: (key, range) => stream(key, range).then(contentOf),
    stream,
    size: async (key) => (await stat(key)).size,
    write: async (key, data) => void (await upload(server, key, data)),
    remove: async (key) => {
      await server.call('operations/deletefile', { remote: remoteOf(key) }).catch(nullIfMissing);
    },
    activity: () => server.activity,
    close: () => server.close(),
  };
}

function sftpFiles(server: RcloneServer, flusher: SftpFlusher): StorageFiles {
  const files = bucketFiles(server);
  const entriesOf = async (directory: string): Promise<readonly StoredFile[]> =>
    ((await listing(server, directory, false)) ?? []).filter(({ key }) => key !== 'lost+found/');
  /** Yields files as it finds them, which shows progress. rclone's own recursion fails if a subdirectory is deleted meanwhile. */
  async function* walk(root: string): AsyncGenerator<StoredFile> {
    for (const pending = [root]; pending.length > 0;)
      for (const entry of (await Promise.all(pending.splice(0, PARALLEL).map(entriesOf))).flat())
        if (entry.key.endsWith('/')) pending.push(entry.key);
        else yield entry;
  }
  const move = (srcRemote: string, dstRemote: string, size: number): Promise<unknown> =>
    server
      .call('operations/movefile', { srcFs: FOLDER, srcRemote, dstFs: FOLDER, dstRemote })
      .catch(async (error: NodeJS.ErrnoException) => {
        // A repeated move finds no file if only the answer to the first was lost.
        if (error.code !== 'ENOENT' || (await files.size(dstRemote).catch(() => null)) !== size) throw error;
      });
  const runOn = (command: string, directory: string): Promise<boolean> =>
    succeeds(server.call(command, { remote: remoteOf(directory) }));
  return {
    ...files,
    async *list(directory, options) {
      yield* options?.shallow ? await entriesOf(directory) : walk(directory);
    },
    write: async (key, data) => {
      const temporary = `${key}.${randomUUID()}.tmp`;
      try {
        const size = await upload(server, temporary, data);
        await flusher.flushFile(flusher.pathOf(temporary));
        await renameDurably(flusher.pathOf(temporary), flusher.pathOf(key), {
          rename: async () => void (await move(temporary, key, size)),
          flushDirectories: (paths) => flusher.flushDirectories(paths),
        });
      } catch (error) {
        await files.remove(temporary).catch(() => {});
        throw error;
      }
    },
    remove: async (key) => {
      await files.remove(key);
      // rmdir fails unless the directory is empty.
      let parent = dirname(key);
      while (parent !== '.' && (await runOn('operations/rmdir', parent))) parent = dirname(parent);
    },
    removeEmpty: async (directory) => void (await runOn('operations/rmdirs', directory)),
  };
}

export async function rcloneFiles(
  storage: RcloneStorage,
  signal: AbortSignal,
  sftpConnections: number,
  patience: Patience,
  pace?: Pace,
): Promise<StorageFiles> {
  if (storage.type !== 'sftp')
    return bucketFiles(
      await RcloneServer.start(storage, signal, { parallel: BUCKET_REQUESTS, patience, pace }),
    );
  const { SftpFlusher } = await import('./sftpFlush.ts');
  // The flusher needs one of the connections.
  const parallel = Math.min(sftpConnections, (storage.maxConnections ?? Number.POSITIVE_INFINITY) - 1);
  const server = await RcloneServer.start(storage, signal, { parallel, patience, pace });
  return sftpFiles(server, new SftpFlusher(storage, server.requests, server.signal));
}
