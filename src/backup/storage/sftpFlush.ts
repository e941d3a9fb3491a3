/**
 * Flushes files to the disk of an SFTP server. rclone cannot, so this opens a connection of its own. It needs OpenSSH's extension
 * `fsync@openssh.com`, and does nothing on a server without it.
 */
import { createPrivateKey } from 'node:crypto';
import { posix } from 'node:path';
import { promisify } from 'node:util';
import ssh2, { type ServerHostKeyAlgorithm, type SFTPWrapper } from 'ssh2';
import { attempt } from '../../base/attempt.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { connectTo } from '../../net/proxy.ts';
import type { RcloneStorage } from '../../protocol/storage.ts';
import { abortable } from '../../system/clock.ts';
import { hostKeyAlgorithms } from './rcloneConfig.ts';
import { type Requests, SLOW_ANSWER } from './retries.ts';

type SftpStorage = Extract<RcloneStorage, { type: 'sftp' }>;

const KEEP_ALIVE: Millis = 15 * SECOND;
const LOGIN_LIMIT: Millis = 30 * SECOND;
const { PERMISSION_DENIED, BAD_MESSAGE, OP_UNSUPPORTED } = ssh2.utils.sftp.STATUS_CODE;
/** The server's answers if a path may not be opened, or its file system cannot flush it. */
const UNSUPPORTED: readonly unknown[] = [PERMISSION_DENIED, BAD_MESSAGE, OP_UNSUPPORTED];

interface Session {
  readonly sftp: SFTPWrapper;
  readonly flushesDirectories: boolean;
}

/** The server has answered with an error. Other errors come from the connection. */
const isStatus = (error: unknown): boolean => typeof (error as { code?: unknown }).code === 'number';

/** ssh2 does not read PKCS #8. Null for a key that it cannot read in any form. */
function privateKeyOf({ credential }: SftpStorage): string | null {
  const pem = `${credential?.reveal().trim()}\n`;
  const converted = (['pkcs1', 'sec1'] as const).map((type) =>
    attempt(() => String(createPrivateKey(pem).export({ type, format: 'pem' })), pem),
  );
  return converted.find((key) => !(ssh2.utils.parseKey(key) instanceof Error)) ?? null;
}

async function flushPath(sftp: SFTPWrapper, path: string, flags: 'r' | 'r+'): Promise<void> {
  let handle: Buffer | undefined;
  try {
    handle = await promisify<string, 'r' | 'r+', Buffer>(sftp.open.bind(sftp))(path, flags);
    await promisify(sftp.ext_openssh_fsync.bind(sftp))(handle);
  } catch (error) {
    if (!UNSUPPORTED.includes((error as { code?: unknown }).code)) throw error;
  } finally {
    if (handle !== undefined) sftp.close(handle, () => {});
  }
}

/** ssh2 throws at once if the server has not announced the extension. Otherwise the server refuses the empty handle. */
const hasFsync = (sftp: SFTPWrapper): boolean =>
  attempt(() => sftp.ext_openssh_fsync(Buffer.alloc(0), () => {}) !== null, false);

/** Null if the server cannot flush, or has no algorithm in common with this client. The signal closes the connection. */
async function connect(storage: SftpStorage, closed: AbortController): Promise<Session | null> {
  const privateKey = privateKeyOf(storage);
  if (privateKey === null) return null;
  const client = new ssh2.Client();
  const ready = new Promise<boolean>((resolve) => {
    client.on('ready', () => resolve(true));
    client.on('error', (error) => (error.level === 'handshake' ? resolve(false) : closed.abort(error)));
    client.on('close', () => closed.abort(new Error('the connection was lost')));
  });
  const known = storage.hostKeys.map((key) => key.split(/\s+/)[1]);
  client.connect({
    sock: (await connectTo(storage.host, storage.port, closed.signal)).setNoDelay(),
    username: storage.user,
    privateKey,
    algorithms: { serverHostKey: hostKeyAlgorithms(storage.hostKeys) as ServerHostKeyAlgorithm[] },
    hostVerifier: (key: Buffer): boolean => {
      if (!known.includes(key.toString('base64'))) closed.abort(new Error('host key mismatch'));
      return !closed.signal.aborted;
    },
    readyTimeout: LOGIN_LIMIT,
    keepaliveInterval: KEEP_ALIVE,
  });
  const isReady = await abortable(ready, closed.signal);
  closed.signal.throwIfAborted();
  const sftp = isReady ? await promisify(client.sftp.bind(client))() : null;
  sftp?.on('error', (error: Error) => closed.abort(error)).on('close', () => client.destroy());
  if (sftp === null || !hasFsync(sftp)) return null;
  // A server on Windows flushes only files.
  const flushesDirectories = await flushPath(sftp, '/', 'r').then(
    () => true,
    (error: unknown) => (isStatus(error) ? false : Promise.reject(error)),
  );
  return { sftp, flushesDirectories };
}

export class SftpFlusher {
  readonly #storage: SftpStorage;
  readonly #requests: Requests;
  readonly #signal: AbortSignal;
  #connection: { readonly closed: AbortController; readonly session: Promise<Session | null> } | undefined;
  #canFlush = true;

  /** The signal closes the connection. */
  constructor(storage: SftpStorage, requests: Requests, signal: AbortSignal) {
    this.#storage = storage;
    this.#requests = requests;
    this.#signal = signal;
    signal.addEventListener('abort', () => this.#connection?.closed.abort(signal.reason));
  }

  pathOf(key: string): string {
    return posix.join('/', this.#storage.prefix, key);
  }

  flushFile(path: string): Promise<void> {
    return this.#send(({ sftp }) => flushPath(sftp, path, 'r+'));
  }

  flushDirectories(paths: readonly string[]): Promise<void> {
    return this.#send(async ({ sftp, flushesDirectories }) => {
      if (flushesDirectories) await Promise.all(paths.map((path) => flushPath(sftp, path, 'r')));
    });
  }

  /** A flush of a large file is silent for a long time. */
  async #send(work: (session: Session) => Promise<void>): Promise<void> {
    if (this.#canFlush) await this.#requests.send((signal) => this.#attempt(work, signal), SLOW_ANSWER);
  }

  async #attempt(work: (session: Session) => Promise<void>, signal: AbortSignal): Promise<void> {
    this.#signal.throwIfAborted();
    if (this.#connection === undefined || this.#connection.closed.signal.aborted) {
      const closed = new AbortController();
      this.#connection = { closed, session: connect(this.#storage, closed) };
    }
    const { closed, session } = this.#connection;
    const flushed = session.then((open) => {
      this.#canFlush = open !== null;
      return open === null ? undefined : work(open);
    });
    try {
      await abortable(flushed, AbortSignal.any([signal, closed.signal]));
      if (!this.#canFlush) closed.abort();
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!isStatus(error)) closed.abort(error);
      const failure = new Error(`cannot flush a file on the server: ${(error as Error).message}`, {
        cause: error,
      });
      throw isStatus(error) ? failure : Object.assign(failure, { code: 'EAGAIN' });
    }
  }
}
