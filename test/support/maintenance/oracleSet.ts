/** One real replica set, partly managed by Belay, that is reconfigured behind Belay's back for each case. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, MongoClient } from 'mongodb';
import { parse } from 'yaml';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import type { Database } from '../database.ts';
import { MONGODB, MONGODB_DIR } from '../mongodb.ts';
import { commandOf, freePorts, kill } from '../stack.ts';
import { type Fault, isDelayed, type OracleCase, SETTINGS } from './oracleCases.ts';

export const ELECTION_MILLIS = 3000;

export interface Member {
  readonly name: string;
  readonly host: string;
  readonly pid: number;
  readonly admin: MongoClient;
  readonly app: MongoClient;
}

/** The commands that cause and end a state. */
const FAULTS = {
  frozen: [{ replSetFreeze: 600 }, { replSetFreeze: 0 }],
  fsyncLocked: [{ fsync: 1, lock: true }, { fsyncUnlock: 1 }],
  recovering: [{ replSetMaintenance: true }, { replSetMaintenance: false }],
} as const;

export const run = (member: Member, command: Document): Promise<Document> =>
  member.admin.db('admin').command(command);

export class OracleSet {
  /** Three managed members and an unmanaged one. */
  readonly members: Member[] = [];
  readonly #database: Database;
  readonly #children: ChildProcess[] = [];
  readonly #stopped = new Set<Member>();
  #roles: OracleCase['roles'] = ['electable', 'electable', 'electable'];
  #arbiter = '';
  #dead = '';

  constructor(database: Database) {
    this.#database = database;
  }

  get managed(): readonly Member[] {
    return this.members.slice(0, 3);
  }

  async start(): Promise<void> {
    const database = this.#database;
    const [admin, app] = [await database.login(), await database.login(`${database.name}-app`)];
    const add = (name: string, host: string, pid = 0): void => {
      const connect = ({ connectionString }: typeof admin): MongoClient =>
        new MongoClient(`${connectionString.split('@')[0]}@${host}/admin`, {
          directConnection: true,
          serverSelectionTimeoutMS: 5000,
          retryWrites: false,
        });
      this.members.push({ name, host, pid, admin: connect(admin), app: connect(app) });
    };
    const rows = await database.members();
    for (const row of rows) add(row.name, `${row.host}:${row.port}`, database.pidOf(row));
    const configFile = /--config (\S+)/.exec(commandOf(this.members[0]!.pid).join(' '))![1]!;
    const { security, net } = parse(readFileSync(configFile, 'utf8'));
    const ports = await freePorts(3);
    for (const port of ports.slice(0, 2)) {
      const dbpath = path.join(database.stack.dir, `unmanaged-${port}`);
      mkdirSync(dbpath);
      const options = {
        dbpath,
        port,
        bind_ip: net.bindIp,
        replSet: database.name,
        keyFile: security.keyFile,
        logpath: `${dbpath}.log`,
        wiredTigerCacheSizeGB: 0.25,
      };
      const args = Object.entries(options).map(([key, value]) => `--${key}=${value}`);
      this.#children.push(
        spawn(path.join(MONGODB_DIR, MONGODB, 'bin/mongod'), [...args, '--nounixsocket'], {
          stdio: 'ignore',
        }),
      );
    }
    add('unmanaged', `${rows[0]?.host}:${ports[0]}`, this.#children[0]?.pid);
    this.#arbiter = `${rows[0]?.host}:${ports[1]}`;
    this.#dead = `${rows[0]?.host}:${ports[2]}`;
  }

  async close(): Promise<void> {
    for (const member of this.#stopped) this.resume(member);
    for (const child of this.#children) child.kill('SIGKILL');
    await Promise.all(this.members.flatMap(({ admin, app }) => [admin.close(), app.close()]));
  }

  async configure({ roles, arbiter, dead, w }: OracleCase): Promise<void> {
    const members = [
      ...roles.map((role, _id) => ({
        _id,
        host: this.members[_id]?.host,
        ...SETTINGS[role],
        tags: { zone: _id === 1 ? 'b' : 'a' },
      })),
      ...(arbiter ? [{ _id: 4, host: this.#arbiter, arbiterOnly: true }] : []),
      ...(dead === 'voter' ? [{ _id: 5, host: this.#dead }] : []),
    ];
    await this.setDefaultWriteConcern('majority');
    // A host cannot change its _id in one reconfiguration.
    if (dead === 'voter') await this.#reconfigure(members.slice(0, -1), true);
    await this.#reconfigure(members, true);
    this.#roles = roles;
    if (dead === 'newlyAdded') await this.#reconfigure([...members, { _id: 6, host: this.#dead }], false);
    await this.setDefaultWriteConcern(w);
  }

  setDefaultWriteConcern(w: OracleCase['w']): Promise<void> {
    return this.#onPrimary((primary) =>
      run(primary, {
        setDefaultRWConcern: 1,
        defaultWriteConcern: { w },
        writeConcern: { w: 'majority', wtimeout: 5000 },
      }),
    );
  }

  #reconfigure(members: readonly Document[], force: boolean): Promise<void> {
    return this.#onPrimary(async (primary) => {
      if (!members.some(({ host }) => host === primary.host)) {
        await run(primary, { replSetStepDown: 10, secondaryCatchUpPeriodSecs: 5 });
        throw new Error('a primary cannot remove itself');
      }
      const { config } = await run(primary, { replSetGetConfig: 1 });
      const settings = {
        ...config.settings,
        electionTimeoutMillis: ELECTION_MILLIS,
        heartbeatIntervalMillis: 500,
        getLastErrorModes: { zones: { zone: 2 } },
      };
      await run(primary, {
        replSetReconfig: { ...config, version: config.version + 1, members, settings },
        force,
        maxTimeMS: 10_000,
      });
    });
  }

  /** Waits until the members have caught up and Belay's status shows no fault of an earlier trial. */
  settle(): Promise<void> {
    const prompt = this.members.filter((_, i) => !isDelayed(this.#roles[i] ?? 'delayed'));
    return this.#onPrimary(async (primary) => {
      // A suspended sync source keeps its connections open, and retrying it would delay the choice of another.
      for (const member of prompt)
        await run(member, { setParameter: 1, oplogFetcherSteadyStateMaxFetcherRestarts: 0 });
      await insert(primary, { w: prompt.length });
      const { members, replicaSets } = (await this.#database.status()) as unknown as MongoDBStatus;
      const isPrompt = (name: string): boolean => prompt.some((m) => m.name === name || m.host === name);
      const { config } = await run(primary, { replSetGetConfig: 1 });
      const { defaultWriteConcern } = await run(primary, { getDefaultRWConcern: 1 });
      const stale = [
        ...members.filter(
          (m) => m.frozen || m.fsyncLocked || m.syncBlocked || (isPrompt(m.name) && m.health !== 'healthy'),
        ),
        ...replicaSets.filter((set) => (set.configVersion ?? config.version) !== config.version),
        // A refusal, unlike a grant, is decided from the last report.
        ...replicaSets.filter((set) => (set.defaultWriteConcern ?? 'majority') !== defaultWriteConcern.w),
        ...(replicaSets[0]?.unmanagedMembers ?? []).filter(
          (m) => !m.healthy && (m.arbiter || isPrompt(m.host)),
        ),
      ];
      if (stale.length > 0) throw new Error(JSON.stringify(stale));
    });
  }

  /** Applies the faults to the managed secondaries while `work` runs. */
  async withFaults<T>(
    faults: readonly Fault[],
    work: (secondaries: readonly Member[]) => Promise<T>,
  ): Promise<T> {
    const primary = await this.primary();
    const secondaries = this.managed.filter((member) => member !== primary);
    const undo: (() => unknown)[] = [];
    try {
      for (const [i, fault] of faults.entries()) {
        const member = secondaries[i]!;
        if (fault === 'stopped') this.stop(member);
        else if (fault !== 'none') {
          await run(member, FAULTS[fault][0]);
          undo.push(() => run(member, FAULTS[fault][1]));
        }
      }
      return await work(secondaries);
    } finally {
      for (const member of this.#stopped) this.resume(member);
      for (const end of undo) await this.#retry(async () => end());
    }
  }

  /** Suspends the process, because the agent would restart a killed one at once. */
  stop(member: Member): void {
    kill(member.pid, 'SIGSTOP');
    this.#stopped.add(member);
  }

  resume(member: Member): void {
    kill(member.pid, 'SIGCONT');
    this.#stopped.delete(member);
  }

  primary(): Promise<Member | undefined> {
    const running = this.members.slice(0, this.#roles.length).filter((member) => !this.#stopped.has(member));
    const replies = running.map(async (member) => {
      if (!(await run(member, { hello: 1 }))['isWritablePrimary']) throw new Error('not primary');
      return member;
    });
    return Promise.race([Promise.any(replies).catch(() => undefined), sleep(3000, undefined)]);
  }

  /** Whether a default write and a majority write are acknowledged within the time. */
  async acceptsWrites(millis: number): Promise<boolean> {
    for (const deadline = Date.now() + millis; Date.now() < deadline; await sleep(300)) {
      const primary = await this.primary();
      if (primary === undefined) continue;
      const results = await Promise.allSettled([insert(primary), insert(primary, { w: 'majority' })]);
      if (results.every(({ status }) => status === 'fulfilled')) return true;
    }
    return false;
  }

  #onPrimary(work: (primary: Member) => Promise<unknown>): Promise<void> {
    return this.#retry(async () => {
      const primary = await this.primary();
      if (primary === undefined) throw new Error('no primary');
      await work(primary);
    });
  }

  async #retry(work: () => Promise<unknown>): Promise<void> {
    for (const deadline = Date.now() + 90_000; ; await sleep(500)) {
      try {
        await work();
        return;
      } catch (failure) {
        if (Date.now() > deadline) throw failure;
      }
    }
  }
}

async function insert({ app }: Member, writeConcern?: Document): Promise<void> {
  const reply = await app
    .db('live')
    .command({ insert: 'writes', documents: [{}], maxTimeMS: 2000, ...(writeConcern && { writeConcern }) });
  if (reply['n'] !== 1 || reply['writeConcernError']) throw new Error(JSON.stringify(reply));
}
