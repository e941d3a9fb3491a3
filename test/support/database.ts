/** One database of a stack, driven through the API and inspected through the driver. */

import { type Document, MongoClient } from 'mongodb';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import { type AnyStatus, statusOf } from '../../src/cli/core/display/status.ts';
import { nextStepText } from '../../src/model/display/summary.ts';
import type { MemberStatus } from '../../src/model/kinds/mongodbStatus.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { user } from './documents.ts';
import { MONGODB } from './mongodb.ts';
import { kill, portOf, type Stack } from './stack.ts';

export type Fields = Readonly<Record<string, unknown>>;

export interface JournalEntry {
  readonly step: string;
  readonly target: string;
  readonly at: number;
  readonly detail: { readonly member?: string; readonly change?: string };
  readonly outcome: { readonly kind: string } | null;
}

/** Leaves the CPU to the servers. */
const WRITE_PAUSE_MILLIS = 100;

export class Database {
  readonly stack: Stack;
  readonly name: string;
  #spec: Fields;

  constructor(stack: Stack, name: string, spec: Fields) {
    this.stack = stack;
    this.name = name;
    this.#spec = { version: MONGODB, ...spec };
  }

  /** Creates the database and its user `NAME-app`, and waits until both are Ready. */
  static async create(stack: Stack, name: string, spec: Fields): Promise<Database> {
    const database = new Database(stack, name, spec);
    await stack.apply(user(name));
    await database.change({});
    await stack.untilPhase(`${name}-app`, 'Ready', 'default', 'mongodbusers');
    return database;
  }

  /** The current document with these spec fields replaced. */
  document(fields: Fields = {}): Fields {
    const spec = { ...this.#spec, ...fields };
    return { apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: this.name }, spec };
  }

  async apply(fields: Fields): Promise<void> {
    await this.stack.apply(this.document(fields));
    this.#spec = { ...this.#spec, ...fields };
  }

  async change(fields: Fields): Promise<void> {
    await this.apply(fields);
    await this.ready();
  }

  async ready(): Promise<AnyStatus> {
    return statusOf(await this.stack.untilReady(this.name));
  }

  status(): Promise<AnyStatus> {
    return this.stack.status(this.name);
  }

  /** Waits for the Blocked condition with this reason and returns its blocks and remedies as text. */
  async blocked(reason: string): Promise<string> {
    let status: AnyStatus = {};
    const message = (): string | undefined =>
      status.conditions?.find((c) => c.type === 'Blocked' && c.status === 'True' && c.reason === reason)
        ?.message;
    await this.stack.until(
      async () => {
        status = await this.status();
        return message() !== undefined;
      },
      () => `${this.name} blocked by ${reason}; last: ${JSON.stringify(status.conditions)}`,
    );
    const causes = status.blocks?.map((block) => block.message) ?? [message()];
    return [...causes, ...(status.remedies ?? []).map((step) => nextStepText(step))].join('; ');
  }

  /** Runs an operation; throws unless it succeeds. */
  async operate(spec: Fields): Promise<AnyStatus> {
    return this.succeeded(await this.stack.operate(spec, this.name));
  }

  async succeeded(operation: string): Promise<AnyStatus> {
    const status = await this.untilOperation(operation, (s) => s.finishedAt !== undefined);
    if (status.state !== 'Succeeded') throw new Error(`${operation}: ${JSON.stringify(status)}`);
    return status;
  }

  async untilOperation(operation: string, reached: (status: AnyStatus) => boolean): Promise<AnyStatus> {
    let status: AnyStatus = {};
    await this.stack.until(
      async () => {
        const object = await this.stack.object('operations', operation);
        status = object === null ? {} : statusOf(object);
        return reached(status);
      },
      () => `operation ${operation}; last: ${JSON.stringify(status)}`,
    );
    return status;
  }

  /** The completed steps, oldest first. */
  async journal(): Promise<readonly JournalEntry[]> {
    const { items } = await this.stack.server.api.get<{ items: readonly JournalEntry[] }>(
      `${objectPath('mongodb', 'default', this.name)}/operations`,
      { limit: '1000' },
    );
    return items.filter((entry) => entry.outcome?.kind === 'done');
  }

  /** The members whose status has all of these values. */
  async members(filter: Partial<MemberStatus> = {}): Promise<readonly MemberStatus[]> {
    const { members = [] } = await this.status();
    return members.filter((m) =>
      Object.entries(filter).every(([key, value]) => m[key as keyof MemberStatus] === value),
    );
  }

  async member(filter: Partial<MemberStatus>): Promise<MemberStatus> {
    let found: MemberStatus | undefined;
    await this.stack.until(
      async () => {
        [found] = await this.members(filter);
        return found !== undefined;
      },
      `a member of ${this.name} with ${JSON.stringify(filter)}`,
    );
    return found as MemberStatus;
  }

  pidOf(member: MemberStatus): number | undefined {
    return this.stack.mongods().find((pid) => portOf(pid) === member.port);
  }

  /** Sends SIGKILL to a member and waits until its next process answers and the database is Ready. */
  async crash(member: MemberStatus): Promise<void> {
    const pid = this.pidOf(member);
    if (pid === undefined) throw new Error(`${member.name} has no process`);
    kill(pid);
    await this.stack.until(() => (this.pidOf(member) ?? pid) !== pid, `a new process of ${member.name}`);
    await this.commandOn(member, { ping: 1 });
    await this.ready();
  }

  /** Runs `work` on a new connection through the published connection string. */
  async withClient<T>(work: (client: MongoClient) => Promise<T>, login = `${this.name}-app`): Promise<T> {
    const client = await this.stack.connect(this.name, login);
    return work(client).finally(() => client.close());
  }

  /** An admin command on the primary, or on a router. */
  command(command: Document): Promise<Document> {
    return this.withClient((client) => client.db('admin').command(command), 'clusterAdmin');
  }

  /** An admin command on one member, as clusterAdmin, optionally with credentials fetched earlier. */
  async commandOn(
    member: MemberStatus,
    command: Document,
    login?: Login,
    database = 'admin',
  ): Promise<Document> {
    const { connectionString, tls, caPem } = login ?? (await this.login());
    const credentials = connectionString.slice(0, connectionString.indexOf('@'));
    const client = new MongoClient(`${credentials}@${member.host}:${member.port}/admin`, {
      directConnection: true,
      serverSelectionTimeoutMS: this.stack.patience,
      ...(tls ? { tls, ca: caPem } : {}),
    });
    return client
      .db(database)
      .command(command)
      .finally(() => client.close());
  }

  async commandOnEach(command: Document, filter: Partial<MemberStatus> = {}): Promise<readonly Document[]> {
    return Promise.all((await this.members(filter)).map((member) => this.commandOn(member, command)));
  }

  login(name = 'clusterAdmin'): Promise<Login> {
    const at = `${objectPath('mongodb', 'default', this.name)}/connection`;
    return this.stack.server.api.request('POST', at, { body: { user: name } });
  }

  async replicaSetConfig(): Promise<{ readonly members: readonly Document[]; readonly settings: Document }> {
    return (await this.command({ replSetGetConfig: 1 }))['config'];
  }

  /** The feature compatibility version on the primary of each replica set. */
  async fcvs(): Promise<readonly string[]> {
    const replies = await this.commandOnEach(
      { getParameter: 1, featureCompatibilityVersion: 1 },
      { state: 'PRIMARY' },
    );
    return replies.map((reply) => reply['featureCompatibilityVersion'].version);
  }

  /** How many documents all writers have left in the database. */
  countWrites(): Promise<number> {
    return this.withClient((client) => client.db('live').collection('writes').countDocuments());
  }

  /**
   * Runs `work` under a majority writer; throws if writes do not resume or an acknowledged one is lost. The writer
   * reconnects only when the published connection string turns TLS on or off, as an application has to.
   */
  async underWrites(
    work: (writer: MajorityWriter) => Promise<unknown>,
    options = { bursts: true },
  ): Promise<void> {
    const connect = (): Promise<MongoClient> => this.stack.connect(this.name, `${this.name}-app`);
    const usesTls = async (): Promise<boolean> =>
      /tls=true/.test((await this.status()).connectionString ?? '');
    let tls = await usesTls();
    const writer = await MajorityWriter.start(await connect(), WRITE_PAUSE_MILLIS, options);
    let running = true;
    const follow = async (): Promise<void> => {
      if ((await usesTls()) === tls) return;
      await writer.use(await connect());
      tls = !tls;
    };
    const following = (async (): Promise<void> => {
      while (running) {
        // Tests kill the control plane.
        await follow().catch(() => undefined);
        await new Promise((resolve) => setTimeout(resolve, 300));
      }
    })();
    try {
      await work(writer);
      await writer.proceeds();
      const report = await writer.stop();
      if (report.lost > 0)
        throw new Error(`${report.lost} of ${report.acknowledged} acknowledged writes are lost`);
    } finally {
      running = false;
      await following;
      await writer.close();
    }
  }

  /** Deletes the database and its user, and waits until both are gone. Only the backups of a recovery window stay. */
  async delete(): Promise<void> {
    const { api } = this.stack.server;
    const query = JSON.stringify(this.document()).includes('recoveryWindow')
      ? '?acceptLoss=writes'
      : '?deleteBackups=true';
    await api.request('DELETE', objectPath('mongodb', 'default', this.name) + query);
    await api.request('DELETE', objectPath('mongodbusers', 'default', `${this.name}-app`));
    await this.stack.untilGone(this.name);
    await this.stack.until(
      async () => (await this.stack.object('mongodbusers', `${this.name}-app`)) === null,
      `${this.name}-app deleted`,
    );
  }
}

interface Login {
  readonly connectionString: string;
  readonly tls: boolean;
  readonly caPem: string;
}
