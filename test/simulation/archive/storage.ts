/** A bucket in memory. */
import type { Readable } from 'node:stream';
import type { StorageFiles, StoredFile } from '../../../src/backup/storage/files.ts';
import { directoryAt, withStorage } from '../../../src/backup/storage/open.ts';
import { BRIEF, Requests } from '../../../src/backup/storage/retries.ts';
import { listBackups } from '../../../src/backup/stored/backups.ts';
import { withCheckedContinuations } from '../../../src/backup/stored/continuations.ts';
import { secret } from '../../../src/base/secret.ts';
import type { Millis } from '../../../src/base/units.ts';
import { SECOND } from '../../../src/base/units.ts';
import type { SnapshotRepository } from '../../../src/protocol/snapshot.ts';
import type { S3Storage, StorageTarget } from '../../../src/protocol/storage.ts';
import type { StoredBackups } from '../../../src/protocol/storageCommands.ts';
import { isOffline, log, request, sleep, world } from './world.ts';

export const PASSWORD = secret('password');
/** Small, so that files change during a listing. */
const PAGE = 8;

const failure = (httpStatusCode: number) =>
  Object.assign(new Error(`HTTP ${httpStatusCode}`), { $metadata: { httpStatusCode } });
const ERRORS = [() => new Error('socket hang up'), ...[403, 500, 503].map((status) => () => failure(status))];

type Send = <T>(what: string, effect: () => T) => Promise<T>;

function streamOf(data: Buffer): Readable {
  const stream = Object.assign([data], { pause: () => stream, on: () => stream, destroy: () => {} });
  return stream as unknown as Readable;
}

export class Storage {
  readonly name: string;
  readonly window: Millis;
  /** Only the latest keys work. */
  keys = 1;
  outage: 'refuses' | 'hangs' | null = null;
  directory: string;
  readonly #files = new Map<string, Buffer>();

  constructor(name: string, directory: string, window: Millis) {
    this.name = name;
    this.directory = directory;
    this.window = window;
  }

  get repository(): SnapshotRepository {
    const credentials = { accessKeyId: secret(`keys-${this.keys}`), secretAccessKey: PASSWORD };
    const storage = {
      type: 's3',
      bucket: this.name,
      region: '',
      prefix: this.directory,
      forcePathStyle: true,
      credentials,
    } as const;
    return { storage, password: PASSWORD };
  }

  /** A directory without faults. `region` has the longest delay of a request. */
  checkerTarget(prefix: string, longestDelay: Millis = 0): S3Storage {
    return { type: 's3', bucket: this.name, region: String(longestDelay), prefix, forcePathStyle: true };
  }

  /** The database's directory without faults, for a checker. */
  view(longestDelay: Millis = 0, prefix = this.directory): StorageFiles {
    return this.#filesAt(prefix, async (_, effect) => {
      if (longestDelay > 0) await sleep(world().rng.below(longestDelay));
      return effect();
    });
  }

  open({ prefix, credentials, region }: S3Storage, ended: AbortSignal, patience = BRIEF): StorageFiles {
    if (credentials === undefined) return this.view(Number(region), prefix);
    const requests = new Requests(ended, patience);
    return this.#filesAt(prefix, <T>(what: string, effect: () => T) => {
      const attempt = (signal: AbortSignal) =>
        new Promise<T>((resolve, reject) => {
          signal.throwIfAborted();
          const abort = () => reject(signal.reason);
          signal.addEventListener('abort', abort);
          if (this.outage === 'hangs' || isOffline()) return;
          request(`${what} on ${this.name}`, ERRORS, () => {
            if (this.outage !== null) throw failure(503);
            if (credentials?.accessKeyId.reveal() !== `keys-${this.keys}`) throw failure(403);
            return effect();
          })
            .then(resolve, reject)
            .then(() => signal.removeEventListener('abort', abort));
        });
      return what === 'list' ? requests.list(attempt) : requests.send(attempt);
    });
  }

  #page(root: string, directory: string, shallow: boolean, after: string): readonly StoredFile[] {
    const start = root + directory;
    const paths = [...this.#files.keys()].filter((path) => path.startsWith(start));
    const keys = paths.map((path) =>
      path.slice(root.length, (shallow && path.indexOf('/', start.length) + 1) || undefined),
    );
    return [...new Set(keys)]
      .filter((key) => key > after)
      .sort()
      .slice(0, PAGE)
      .map((key) => ({ key, size: this.#files.get(root + key)?.length ?? 0, version: '1' }));
  }

  #filesAt(prefix: string, send: Send): StorageFiles {
    const [root, files, page] = [`${prefix}/`, this.#files, this.#page.bind(this)];
    const read = (key: string) => send('read', () => files.get(root + key) ?? null);
    return {
      async *list(directory, options) {
        for (let after: string | undefined = ''; after !== undefined;) {
          const listed: readonly StoredFile[] = await send('list', () =>
            page(root, directory, options?.shallow === true, after!),
          );
          yield* listed;
          after = listed[PAGE - 1]?.key;
        }
      },
      read,
      stream: (key) => read(key).then((data) => data && streamOf(data)),
      size: (key) => read(key).then((data) => data?.length ?? Promise.reject(failure(404))),
      write: async (key, data) => {
        const whole =
          typeof data === 'string' || Buffer.isBuffer(data)
            ? Buffer.from(data)
            : Buffer.concat(await Array.fromAsync(data));
        await send('write', () => files.set(root + key, whole));
        log(`wrote ${this.name}/${key}`);
      },
      remove: async (key) => {
        await send('remove', () => files.delete(root + key));
        log(`removed ${this.name}/${key}`);
      },
    };
  }
}

/** As the storage command `list`. */
export async function listed(storage: StorageTarget, parent = ''): Promise<readonly StoredBackups[]> {
  const signal = AbortSignal.timeout(30 * SECOND);
  const list = (path: string) =>
    withStorage(directoryAt(storage, path), signal, (files) => listBackups(files));
  const found = await withCheckedContinuations(await list(''), list);
  return found.map((each) => ({ ...each, prefix: parent + each.prefix }));
}
