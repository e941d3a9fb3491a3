/** Runs `rclone rcd` for one storage. It listens on a Unix socket in a private directory, and requires a random password. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { type IncomingMessage, type OutgoingHttpHeaders, type RequestOptions, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { Redactor } from '../../base/redact.ts';
import { type Bytes, KIB, MIB, MINUTE, type Millis } from '../../base/units.ts';
import { rcloneExecutable } from '../../install/rclone.ts';
import type { RcloneStorage } from '../../protocol/storage.ts';
import { abortable } from '../../system/clock.ts';
import { endingWithParent, processEnvironment } from '../../system/environment.ts';
import { goLimits } from '../../system/memoryBudget.ts';
import { usageOf } from '../../system/procfs.ts';
import { retry } from '../../system/retry.ts';
import { temporaryDirectory } from '../../system/temporaryDirectory.ts';
import type { Pace } from './files.ts';
import { FOLDER, rcloneEnvironment } from './rcloneConfig.ts';
import { type Patience, Requests } from './retries.ts';

const START_LIMIT: Millis = MINUTE;
const START_POLL: Millis = 20;
const MEMORY: Bytes = 64 * MIB;
/** The number of bytes that count as activity. An idle Go program also writes a few bytes now and then. */
const ACTIVITY_UNIT: Bytes = 64 * KIB;
const DENIED =
  /(RESPONSE|Error) 40[13]\b|cannot fetch token: 40[01]|unable to authenticate|permission denied/;
/** Matches the transient errors of Azure's and Google's clients, of Go's network library, and of its SSH and SFTP clients. */
const TEMPORARY =
  /(RESPONSE|Error|HTTP response code|cannot fetch token:) (408|429|50[0234])\b|Bad Gateway|Service Unavailable|connection (refused|reset|lost)|i\/o timeout|timeout awaiting|handshake timeout|\bEOF\b|broken pipe|closed (network|idle) connection|no route to host|network is unreachable|server misbehaving/;

const ARGUMENTS = [
  'rcd',
  '--rc-serve',
  '--rc-server-read-timeout=1y',
  '--rc-server-write-timeout=1y',
  // Below the cutoff, rclone stores an interrupted upload as if it were complete.
  '--streaming-upload-cutoff=0',
  // A move would first delete the file that it replaces.
  '--no-check-dest',
];

/** A failure of rclone. Its message is redacted. */
class RcloneError extends Error {
  readonly code: 'ENOENT' | 'EACCES' | 'EAGAIN' | undefined;

  constructor(message: string, status?: number) {
    super(message);
    if (status === 404) this.code = 'ENOENT';
    else if (DENIED.test(message)) this.code = 'EACCES';
    else if (TEMPORARY.test(message)) this.code = 'EAGAIN';
  }
}

/** rclone has looked a file up, and then could not open it. It gives no reason for that. */
class NotOpened extends Error {}

interface Limits {
  /** The most requests that rclone works on. */
  readonly parallel: number;
  readonly patience: Patience;
  readonly pace?: Pace | undefined;
}

type Body = Iterable<string | Buffer> | AsyncIterable<string | Buffer>;

export class RcloneServer {
  readonly requests: Requests;
  readonly #directory: string;
  readonly #redactor: Redactor;
  readonly #password = randomUUID();
  readonly #ended = new AbortController();
  readonly #signal: AbortSignal;
  readonly #queue: (() => void)[] = [];
  #freeTurns: number;
  #pid = 0;

  /** Starts an rclone server, which runs until `close` or until the signal is aborted. */
  static async start(storage: RcloneStorage, signal: AbortSignal, limits: Limits): Promise<RcloneServer> {
    const directory = await temporaryDirectory('rclone');
    const server = new RcloneServer(storage, directory, signal, limits);
    try {
      const environment = await rcloneEnvironment(storage, directory);
      // Each checker would open a connection of its own.
      const checkers = storage.type === 'sftp' && { RCLONE_CHECKERS: '1' };
      server.#spawn(await abortable(rcloneExecutable(), signal), { ...environment, ...checkers });
      await server.#untilListening();
      return server;
    } catch (error) {
      server.close();
      throw error;
    }
  }

  private constructor(
    storage: RcloneStorage,
    directory: string,
    signal: AbortSignal,
    { parallel, patience, pace }: Limits,
  ) {
    this.#freeTurns = parallel;
    this.#directory = directory;
    this.#redactor = new Redactor().add(storage);
    this.#signal = AbortSignal.any([signal, this.#ended.signal]);
    this.requests = new Requests(this.#signal, patience, pace);
  }

  /** Aborts when the server has been closed. */
  get signal(): AbortSignal {
    return this.#signal;
  }

  /** A counter that grows while rclone sends or receives. */
  get activity(): number {
    return Math.floor((usageOf(this.#pid)?.ioBytes ?? 0) / ACTIVITY_UNIT);
  }

  close(reason: Error = new Error('the storage was closed')): void {
    this.#ended.abort(reason);
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Runs a command of rclone's remote control API on the storage's directory. */
  call<T>(command: string, parameters: object): Promise<T> {
    return this.requests.repeat(() => this.#callOnce(command, parameters));
  }

  async #callOnce<T>(command: string, parameters: object): Promise<T> {
    const headers = { 'content-type': 'application/json' };
    const options = { method: 'POST', path: `/${command}`, headers };
    const body = JSON.stringify({ fs: FOLDER, ...parameters });
    return JSON.parse(await this.#inTurn(() => this.#send(options, [body]).then(text)));
  }

  /** rclone needs a connection to itself only while it opens the file. */
  download(key: string, headers: OutgoingHttpHeaders = {}): Promise<IncomingMessage> {
    const path = `/[${FOLDER}]/${key.split('/').map(encodeURIComponent).join('/')}`;
    const open = (): Promise<IncomingMessage> => this.#inTurn(() => this.#send({ path, headers }, []));
    // A second lookup tells whether the file has been deleted, or the storage fails.
    return this.requests.repeat(() =>
      open().catch((error: unknown) => (error instanceof NotOpened ? open() : Promise.reject(error))),
    );
  }

  upload(key: string, data: string | Buffer): Promise<Bytes> {
    return this.requests.repeat(() =>
      this.#inTurn(() =>
        this.uploadStream(key, Buffer.isBuffer(data) ? this.requests.chunksOf(data) : [data]),
      ),
    );
  }

  /**
   * Uploads a stream and returns its size, or throws the stream's error. The upload does not wait for a
   * free slot, because `data` may come from downloads.
   */
  async uploadStream(key: string, data: Body): Promise<Bytes> {
    const [boundary, slash] = [randomUUID(), key.lastIndexOf('/') + 1];
    const name = Buffer.from(key.slice(slash)).toString('hex').replace(/../g, '%$&');
    let failure: unknown;
    let size = 0;
    async function* form(): AsyncGenerator<string | Buffer> {
      yield `--${boundary}\r\nContent-Disposition: form-data; name="file"; filename*=UTF-8''${name}\r\n\r\n`;
      try {
        for await (const chunk of data) {
          size += Buffer.byteLength(chunk);
          yield chunk;
        }
      } catch (error) {
        failure = error;
        throw error;
      }
      yield `\r\n--${boundary}--\r\n`;
    }
    const path = `/operations/uploadfile?${new URLSearchParams({ fs: FOLDER, remote: key.slice(0, slash) })}`;
    const headers = { 'content-type': `multipart/form-data; boundary=${boundary}` };
    await this.#send({ method: 'POST', path, headers }, form()).then(text, (error) =>
      Promise.reject(failure ?? error),
    );
    return size;
  }

  /** rclone opens an SFTP connection for each concurrent request, and keeps them all while any of them is used. */
  async #inTurn<T>(work: () => Promise<T>): Promise<T> {
    if (this.#freeTurns > 0) this.#freeTurns--;
    else await new Promise<void>((resolve) => this.#queue.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#queue.shift();
      if (next === undefined) this.#freeTurns++;
      else next();
    }
  }

  #spawn(executable: string, environment: Record<string, string>): void {
    this.#signal.throwIfAborted();
    const login = { RCLONE_RC_USER: 'belay', RCLONE_RC_PASS: this.#password };
    const child = spawn(
      ...endingWithParent(executable, [...ARGUMENTS, `--rc-addr=unix://${this.#directory}/rc`]),
      {
        cwd: '/',
        stdio: ['ignore', 'ignore', 'pipe'],
        env: processEnvironment({ ...environment, ...login, ...goLimits(MEMORY, 2) }),
        signal: this.#signal,
        killSignal: 'SIGKILL',
      },
    );
    this.#pid = child.pid ?? 0;
    let output = '';
    child.stderr.on('data', (data) => {
      output = String(data);
    });
    child.on('error', (error) => this.close(error));
    child.on('close', (code, killedBy) =>
      this.close(
        this.#error(
          killedBy ? `rclone was killed by ${killedBy}` : `rclone exited with code ${code}: ${output}`,
        ),
      ),
    );
  }

  #untilListening(): Promise<void> {
    const policy = { limit: START_LIMIT, pause: START_POLL, isTemporary: () => true, signal: this.#signal };
    return retry(policy, () => this.#callOnce('rc/noop', {}));
  }

  /** A request needs no signal, because it ends with the process. */
  async #send(options: RequestOptions, body: Body): Promise<IncomingMessage> {
    this.#signal.throwIfAborted();
    const sent = request({
      agent: false,
      ...options,
      socketPath: `${this.#directory}/rc`,
      auth: `belay:${this.#password}`,
    });
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      sent
        .on('response', resolve)
        .on('error', (error) => reject(this.#signal.reason ?? this.#error(`rclone: ${error.message}`)));
      pipeline(body, sent).catch(reject);
    });
    const { statusCode = 500, headers } = response;
    if (statusCode < 300) return response;
    const answer = await text(response).finally(() => sent.destroy());
    // A download that fails for any reason is answered with a plain 404.
    if (!headers['content-type']?.includes('json'))
      throw new NotOpened('rclone could not read a file from the storage');
    throw this.#error(JSON.parse(answer).error, statusCode);
  }

  /** Leaves out the request's URL and Azure's response body, so that a repeated error is not a change. */
  #error(message: string, status?: number): RcloneError {
    return new RcloneError(
      this.#redactor.message(message.replace(/(?<=\b[A-Z]\w+) "?https?:\/\/[^"\n]+"?|-{20,}|<\?xml.*/gs, '')),
      status,
    );
  }
}
