/**
 * Serves a repository to the restic commands that write, repair or delete, over restic's REST protocol on the loopback interface.
 * On its own, restic believes the storage: it takes a refused file for a damaged one, and a prune deletes the data of a snapshot
 * that one listing has left out. Here Belay sees the same answers as restic, and refuses a deletion before it happens.
 */

import { hash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { posix } from 'node:path';
import { secret } from '../../base/secret.ts';
import { MINUTE } from '../../base/units.ts';
import { discardedBuffers } from '../../internals/v8.ts';
import type { KeyFiles } from '../../protocol/readBack.ts';
import { isSmall, memoryBudget } from '../../system/memoryBudget.ts';
import type { ByteRange, StorageFiles } from '../storage/files.ts';
import { type Access, openStorage } from '../storage/open.ts';
import type { Patience } from '../storage/retries.ts';
import { REPOSITORY, type Restic } from './cli.ts';
import { withKeyFiles } from './keyFiles.ts';
import { repositoryKey, stateOf } from './suspects.ts';

const PATH = /^\/(?:config|(data|index|keys|locks|snapshots)\/([0-9a-f]{64})?)$/;
/** The HTTP status of a refusal. restic does not repeat a request after it. */
const REFUSED = 403;
/** A refused request ends the whole command, so its first requests are repeated too. */
const PATIENCE: Patience = { atFirst: 4 * MINUTE, later: 4 * MINUTE };

export interface Rules {
  /** The ids of the packs and snapshots that restic must not use. */
  readonly hidden: readonly string[];
  /** For a prune: the ids of the snapshots whose data must stay. Without them, no pack is deleted. */
  readonly needed?: readonly string[];
  /** restic gets these in place of the stored config and keys. */
  readonly keyFiles?: KeyFiles;
}

/** How the guard reaches the storage for a snapshot. */
interface Route extends Access {
  /** Stands between the guard and the storage. The signal aborts when the commands have ended. */
  readonly overlay: (files: StorageFiles, signal: AbortSignal) => StorageFiles;
}

/**
 * How many packs of a snapshot are uploaded at once. Each is in memory, and takes a share of the link from the oplog archive. On an
 * SFTP server, the renewal of restic's lock would wait behind further ones.
 */
export const uploadLanes = ({ storage }: Restic): number =>
  storage.type === 'sftp' || isSmall(memoryBudget()) ? 2 : 4;

export class SnapshotUnlisted extends Error {}

/** The index may list a pack that restic does not find. */
export class UnsafeToPrune extends Error {}

async function bodyOf(request: IncomingMessage): Promise<Buffer> {
  const body = Buffer.allocUnsafe(Number(request.headers['content-length']));
  let filled = 0;
  for await (const chunk of request) {
    filled += chunk.copy(body, filled);
    discardedBuffers(2 * chunk.length);
  }
  return body;
}

function rangeOf({ headers }: IncomingMessage): ByteRange | undefined {
  const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? [];
  return last ? { offset: Number(first), length: Number(last) - Number(first) + 1 } : undefined;
}

class Guard {
  /** The first error. After it, restic can only remove its lock. */
  failure: unknown;
  readonly #files: StorageFiles;
  readonly #rules: Rules;
  /** The listed files, except locks, which come and go. */
  readonly #listed = new Set<string>();
  /** For a prune: by type, a digest of the last listing since restic changed a file. */
  readonly #listings = new Map<string, string>();

  constructor(files: StorageFiles, rules: Rules) {
    this.#files = files;
    this.#rules = rules;
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // `restic init` asks for the directories, which each write creates as needed.
    if (request.url === '/?create=true') return void response.end();
    const [path, type = 'config', id = ''] = PATH.exec(request.url ?? '') ?? [];
    const unlocks = request.method === 'DELETE' && type === 'locks';
    if (path === undefined || (this.failure && !unlocks)) return void response.writeHead(REFUSED).end();
    try {
      const sent = request.method === 'POST' ? await bodyOf(request) : null;
      const body = await this.#perform(request, type, id, sent);
      response.writeHead(body === null ? 404 : 200, {
        'content-type': 'application/vnd.x.restic.rest.v2',
        'content-length': body?.length ?? 0,
      });
      response.end(body);
      discardedBuffers(2 * (body?.length ?? 0));
    } catch (error) {
      this.failure ??= error;
      response.writeHead(REFUSED).end();
    }
  }

  async #perform(
    request: IncomingMessage,
    type: string,
    id: string,
    sent: Buffer | null,
  ): Promise<Buffer | string | null> {
    const key = repositoryKey(type, id);
    if (type === 'config' && sent === null) return this.#files.read(key);
    if (id === '' && sent === null) return JSON.stringify(await this.#list(type));
    if (sent === null && request.method !== 'DELETE') return this.#read(key, rangeOf(request));
    // restic changes nothing before it has listed what it plans with.
    if (type !== 'locks') this.#listings.clear();
    if (sent !== null) await this.#write(type, key, sent);
    else if (type !== 'data' || this.#rules.needed) await this.#files.remove(key);
    return '';
  }

  async #list(type: string): Promise<readonly { readonly name: string; readonly size: number }[]> {
    const hidden = new Set(this.#rules.hidden);
    const sizes = new Map<string, number>();
    for await (const { key, size } of this.#files.list(`${REPOSITORY}/${type}/`)) {
      const name = posix.basename(key);
      if (PATH.test(`/${type}/${name}`) && !hidden.has(name)) sizes.set(name, size);
      if (type !== 'locks') this.#listed.add(key);
    }
    const unlisted = type === 'snapshots' && this.#rules.needed?.find((id) => !sizes.has(id));
    if (unlisted) throw new SnapshotUnlisted(`the storage does not list ${repositoryKey(type, unlisted)}`);
    if (this.#rules.needed && (type === 'data' || type === 'index')) this.#requireSameListing(type, sizes);
    return [...sizes].map(([name, size]) => ({ name, size }));
  }

  /** The check before a prune proves something only if both commands get the same packs and the same index. */
  #requireSameListing(type: string, sizes: ReadonlyMap<string, number>): void {
    const digest = hash('sha256', [...sizes.keys()].sort().join());
    if ((this.#listings.get(type) ?? digest) !== digest)
      throw new UnsafeToPrune(
        `the storage has listed different files in ${REPOSITORY}/${type} within a prune`,
      );
    this.#listings.set(type, digest);
  }

  /** Reads a file, and returns wrong bytes only if the storage keeps returning the same ones. */
  async #read(key: string, range: ByteRange | undefined): Promise<Buffer | null> {
    const read = (): Promise<Buffer | null> => this.#files.read(key, range);
    const data = await read();
    if (data === null && this.#listed.has(key))
      throw new Error(`the storage lists ${key}, but does not return it`);
    if (data === null || range || hash('sha256', data) === posix.basename(key)) return data;
    return (await stateOf(this.#files, key)) === 'sound' ? read() : data;
  }

  /** Writes a file. A prune deletes the packs that it has copied, so its copies are read back first. */
  async #write(type: string, key: string, data: Buffer): Promise<void> {
    await this.#files.write(key, data);
    if (type === 'data' && this.#rules.needed && (await stateOf(this.#files, key)) !== 'sound')
      throw new Error(`the storage does not return ${key} as it was written`);
  }
}

/** Runs restic commands under these rules. Throws the storage's own error, if it had one. */
export async function guarded<T>(
  restic: Restic,
  rules: Rules,
  work: (restic: Restic) => Promise<T>,
  route?: Route,
): Promise<T> {
  // This signal outlasts the work's own, so that an interrupted restic can remove its lock.
  const ended = new AbortController();
  const opened = await openStorage(restic.storage, ended.signal, {
    sftpConnections: 2,
    patience: PATIENCE,
    ...route,
  });
  const files = route?.overlay(opened, ended.signal) ?? opened;
  const guard = new Guard(rules.keyFiles ? withKeyFiles(files, rules.keyFiles) : files, rules);
  const password = randomUUID();
  const expected = hash('sha256', `Basic ${btoa(`belay:${password}`)}`);
  const server = createServer({ requestTimeout: 0 }, (request, response) => {
    if (hash('sha256', request.headers.authorization ?? '') === expected)
      void guard.answer(request, response);
    else response.writeHead(401).end();
  });
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const result = await work({
      ...restic,
      guard: { port, password: secret(password), ...(route && { connections: uploadLanes(restic) }) },
    });
    if (guard.failure) throw guard.failure;
    return result;
  } catch (error) {
    throw guard.failure ?? error;
  } finally {
    server.close().closeAllConnections();
    ended.abort();
    files.close?.();
  }
}

/**
 * Runs restic commands whose files must survive a power cut. A bucket promises that. On its own, restic flushes nothing on an
 * SFTP server, and not the parents of a new directory.
 */
export const writingDurably = <T>(restic: Restic, work: (restic: Restic) => Promise<T>): Promise<T> =>
  ['filesystem', 'sftp'].includes(restic.storage.type) ? guarded(restic, { hidden: [] }, work) : work(restic);
