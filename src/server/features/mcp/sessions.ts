/** MCP sessions. A session outlives its process, which is stopped when idle and started again by the next request. */
import { randomUUID } from 'node:crypto';
import type { Message } from '../../../api/mcp.ts';
import { asBelayError, BelayError, notFound, permanent } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Access, type Caller, resolveAccess } from './access.ts';
import {
  MAX_PROCESSES,
  MAX_PROCESSES_PER_TOKEN,
  MAX_REQUESTS_PER_SESSION,
  MAX_SESSIONS,
  MAX_SESSIONS_PER_TOKEN,
  PROCESS_IDLE,
  SESSION_IDLE,
  SWEEP_INTERVAL,
} from './limits.ts';
import { McpProcess } from './process.ts';

export interface Session {
  readonly id: string;
  readonly caller: Caller;
  readonly fingerprint: string;
  readonly initialize: Message;
  process: McpProcess | null;
  requests: number;
  usedAt: Millis;
}

const sessionEnded = (): BelayError => notFound('the MCP session has ended', 'reconnect the client');

export class McpSessions {
  readonly #deps: ApiDeps;
  readonly #sessions = new Map<string, Session>();
  #cancelSweep: (() => void) | null = null;

  constructor(deps: ApiDeps) {
    this.#deps = deps;
  }

  create(caller: Caller, { fingerprint }: Access, initialize: Message): Session {
    const evicted = toEvict([...this.#sessions.values()], caller, MAX_SESSIONS_PER_TOKEN, MAX_SESSIONS);
    if (evicted !== null) this.end(evicted);
    const session = {
      id: randomUUID(),
      caller,
      fingerprint,
      initialize,
      process: null,
      requests: 0,
      usedAt: this.#deps.clock.now(),
    };
    this.#sessions.set(session.id, session);
    this.#scheduleSweep();
    return session;
  }

  /** A session is valid only with the token and the database credentials that it began with. */
  find(id: string, { identity }: Caller, { fingerprint }: Access): Session {
    const session = this.#sessions.get(id);
    if (session?.fingerprint === fingerprint && session.caller.identity.id === identity.id) return session;
    throw sessionEnded();
  }

  /** Runs `work` on the session's initialized process. */
  async use(
    session: Session,
    access: Access,
    work: (process: McpProcess) => Promise<Message>,
  ): Promise<Message> {
    if (session.requests >= MAX_REQUESTS_PER_SESSION)
      throw new BelayError(
        'TooManyRequests',
        `the session has ${MAX_REQUESTS_PER_SESSION} requests in progress`,
      );
    session.requests++;
    try {
      const process = await this.#processOf(session, access);
      await process.initialized;
      return await work(process);
    } finally {
      session.requests--;
      session.usedAt = this.#deps.clock.now();
    }
  }

  async #processOf(session: Session, access: Access): Promise<McpProcess> {
    const entry = await this.#deps.mcp?.entry();
    if (entry === undefined)
      throw permanent('Unsupported', 'data access needs real MongoDB, not the simulator');
    if (!this.#sessions.has(session.id)) throw sessionEnded();
    if (session.process?.running) return session.process;
    const running = [...this.#sessions.values()].filter(({ process }) => process?.running);
    toEvict(running, session.caller, MAX_PROCESSES_PER_TOKEN, MAX_PROCESSES)?.process?.stop('idle');
    session.process = new McpProcess(this.#deps, entry, access, session.initialize);
    return session.process;
  }

  end(session: Session): void {
    this.#sessions.delete(session.id);
    session.process?.stop('the session has ended');
  }

  async close(): Promise<void> {
    const all = [...this.#sessions.values()];
    for (const session of all) this.end(session);
    this.#cancelSweep?.();
    await Promise.all(all.map(({ process }) => process?.exited));
  }

  #scheduleSweep(): void {
    const { clock } = this.#deps;
    this.#cancelSweep ??= clock.at(clock.now() + SWEEP_INTERVAL, async () => {
      await Promise.all([...this.#sessions.values()].map((session) => this.#check(session)));
      this.#cancelSweep = null;
      if (this.#sessions.size > 0) this.#scheduleSweep();
    });
  }

  async #check(session: Session): Promise<void> {
    const idle = session.requests > 0 ? 0 : this.#deps.clock.now() - session.usedAt;
    if (idle >= SESSION_IDLE) this.end(session);
    if (idle >= PROCESS_IDLE) session.process?.stop('idle');
    if (!session.process?.running) return;
    try {
      const { fingerprint } = await resolveAccess(this.#deps, session.caller);
      if (fingerprint !== session.fingerprint) this.end(session);
    } catch (failure) {
      session.process.stop(`data access is unavailable (${asBelayError(failure).code})`);
    }
  }
}

/** The least recently used idle session, if a limit is reached. Many clients never end their sessions. */
function toEvict(
  all: readonly Session[],
  { identity }: Caller,
  perToken: number,
  total: number,
): Session | null {
  const own = all.filter(({ caller }) => caller.identity.id === identity.id);
  if (own.length < perToken && all.length < total) return null;
  const full = own.length >= perToken ? own : all;
  const [oldest] = full.filter(({ requests }) => requests === 0).sort((a, b) => a.usedAt - b.usedAt);
  if (oldest !== undefined) return oldest;
  throw new BelayError('TooManyRequests', `${full.length} MCP sessions are busy`, { fix: 'retry later' });
}
