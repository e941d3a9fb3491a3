/** One mongodb-mcp-server on standard input and output, in a private directory. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Message } from '../../../api/mcp.ts';
import { formatDuration } from '../../../base/units.ts';
import { withCredentials } from '../../../mongodb/effects/core/connection.ts';
import type { ApiDeps } from '../../deps.ts';
import type { Access } from './access.ts';
import { Bridge } from './bridge.ts';
import { MAX_RESULT, QUERY_TIMEOUT, REQUEST_TIMEOUT } from './limits.ts';
import { errorReply } from './messages.ts';
import { DISABLED_TOOLS } from './policy.ts';

const NODE_FLAGS = [
  '--max-old-space-size=512',
  // The server ignores the end of its input, and would outlive a control plane that is killed.
  '--import=data:text/javascript,process.stdin.on("end",()=>process.kill(process.pid,9))',
];
const URI_OPTIONS = 'directConnection=true&appName=belay-mcp&maxPoolSize=4&serverSelectionTimeoutMS=20000';

/** Receives the server's own requests and progress notifications during a call. */
export type Relay = (message: Message) => void;

interface Pending {
  readonly settle: (reply: Message | string) => void;
  readonly relay: Relay | undefined;
}

export class McpProcess {
  readonly bridge: Bridge;
  /** The response to `initialize`. */
  readonly initialized: Promise<Message>;
  readonly exited: Promise<void>;
  readonly #deps: ApiDeps;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #pending = new Map<unknown, Pending>();
  #stopped: string | null = null;

  constructor(deps: ApiDeps, entry: string, access: Access, initialize: Message) {
    this.#deps = deps;
    const home = mkdtempSync(join(tmpdir(), 'belay-mcp-'));
    const socket = join(home, 'db.sock');
    this.#child = spawn(process.execPath, [...NODE_FLAGS, entry], {
      cwd: home,
      env: environment(home, socket, access),
    });
    this.#child.on('error', (error) => this.stop(error.message));
    this.#child.stdin.on('error', () => {});
    this.bridge = new Bridge(deps.agents, socket, (error) => this.stop(error.message));
    let line = '';
    this.#child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      // Not readline, which also splits at the Unicode line separators that JSON strings may contain.
      for (const [index, part] of chunk.split('\n').entries()) {
        if (index > 0) this.#receive(line);
        line = index > 0 ? part : line + part;
      }
    });
    let output = '';
    this.#child.stderr.on('data', (chunk) => {
      output = `${output}${chunk}`.replaceAll(access.password.reveal(), '***').slice(-2000);
    });
    this.exited = new Promise((resolve) =>
      this.#child.once('close', (code, signal) => resolve(signal ?? code)),
    ).then(async (status) => {
      if (this.#stopped === null) deps.log.warn('mongodb-mcp-server exited', { status, output });
      this.stop(`mongodb-mcp-server exited with ${status}`);
      await rm(home, { recursive: true, force: true }).catch(() => {});
    });
    this.initialized = this.request(initialize).then((reply) => {
      this.send({ jsonrpc: '2.0', method: 'notifications/initialized' });
      return reply;
    });
  }

  get running(): boolean {
    return this.#stopped === null;
  }

  /** Failures resolve to an error response. */
  async request(message: Message, relay?: Relay): Promise<Message> {
    const { id } = message;
    if (this.#stopped !== null) return errorReply(id, this.#stopped);
    if (this.#pending.has(id)) return errorReply(id, 'a request with this id is in progress');
    const { clock } = this.#deps;
    return new Promise((resolve) => {
      const cancelTimer = clock.at(clock.now() + REQUEST_TIMEOUT, () =>
        this.stop(`no response within ${formatDuration(REQUEST_TIMEOUT)}`),
      );
      const settle: Pending['settle'] = (reply) => {
        cancelTimer();
        this.#pending.delete(id);
        resolve(
          typeof reply === 'string' ? errorReply(id, `${reply}; the request may have taken effect`) : reply,
        );
      };
      this.#pending.set(id, { settle, relay });
      this.#write(message);
    });
  }

  /** Sends a notification or a response, unless the server has stopped reading. */
  send(message: Message): void {
    if (this.running && this.#child.stdin.writableLength < MAX_RESULT) this.#write(message);
  }

  /** The server does not respond to a cancelled request. */
  cancel(requestId: unknown): void {
    const pending = this.#pending.get(requestId);
    if (pending?.relay === undefined) return;
    this.send({ jsonrpc: '2.0', method: 'notifications/cancelled', params: { requestId } });
    pending.settle('cancelled');
  }

  stop(reason: string): void {
    if (this.#stopped !== null) return;
    this.#stopped = reason;
    this.#child.kill('SIGKILL');
    this.bridge.close();
    for (const { settle } of this.#pending.values()) settle(reason);
  }

  #write(message: Message): void {
    this.#child.stdin.write(`${JSON.stringify(message)}\n`);
  }

  #receive(line: string): void {
    try {
      const message = JSON.parse(line) as Message;
      if (message.method === undefined) this.#pending.get(message.id)?.settle(message);
      else if (message.id !== undefined || message.method === 'notifications/progress')
        [...this.#pending.values()].findLast(({ relay }) => relay)?.relay?.(message);
    } catch {
      this.stop('mongodb-mcp-server sent an invalid message');
    }
  }
}

/** Inherits nothing: the control plane's variables can hold its master key. */
function environment(home: string, socket: string, { username, password, write }: Access): NodeJS.ProcessEnv {
  const uri = `mongodb://${encodeURIComponent(socket)}/?${URI_OPTIONS}`;
  return {
    HOME: home,
    DO_NOT_TRACK: '1',
    MDB_MCP_TELEMETRY: 'disabled',
    MDB_MCP_CONNECTION_STRING: withCredentials(uri, { username, password, db: 'admin' }).reveal(),
    MDB_MCP_READ_ONLY: String(!write),
    MDB_MCP_DISABLED_TOOLS: DISABLED_TOOLS,
    // Log notifications are dropped. The other loggers would store queries.
    MDB_MCP_LOGGERS: 'mcp',
    MDB_MCP_MAX_BYTES_PER_QUERY: String(MAX_RESULT),
    MDB_MCP_MAX_TIME_M_S: String(QUERY_TIMEOUT),
  };
}
