/** A client of the Ops Manager API, and automation configs as the MongoDB operator writes them. */
import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AutomationStatus } from '../../src/api/automationStatus.ts';

// biome-ignore lint/suspicious/noExplicitAny: tests edit and inspect documents of any shape
export type Document = any;

export interface OpsManagerAnswer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Document;
}

export const PUBLIC_API = '/api/public/v1.0';

const md5 = (...parts: unknown[]): string => createHash('md5').update(parts.join(':')).digest('hex');

/** Follows the Go client: an empty request that must get 401, then `nc=1`, an unquoted qop and a quoted algorithm. */
export class OpsManagerClient {
  readonly url: string;
  readonly publicKey: string;
  readonly privateKey: string;

  constructor(url: string, publicKey: string, privateKey: string) {
    this.url = url;
    this.publicKey = publicKey;
    this.privateKey = privateKey;
  }

  async authorization(method: string, path: string): Promise<string> {
    const uri = PUBLIC_API + path;
    const first = await fetch(this.url + uri, { method });
    const text = await first.text();
    if (first.status !== 401) throw new Error(`expected a challenge, got ${first.status} ${text}`);
    const fragments = first.headers.get('www-authenticate')?.split(',') ?? [];
    const [realm, nonce, qop] = ['realm', 'nonce', 'qop'].map(
      (name) => fragments.find((fragment) => fragment.includes(name))?.split('"')[1],
    );
    const cnonce = randomBytes(8).toString('hex');
    const response = md5(
      md5(this.publicKey, realm, this.privateKey),
      nonce,
      1,
      cnonce,
      qop,
      md5(method, uri),
    );
    return `Digest username="${this.publicKey}", realm="${realm}", nonce="${nonce}", uri="${uri}", cnonce="${cnonce}", nc=1, qop=${qop}, response="${response}", algorithm="MD5"`;
  }

  async send(
    method: string,
    path: string,
    body?: unknown,
    headers: Record<string, string> = {},
  ): Promise<OpsManagerAnswer> {
    const answer = await fetch(this.url + PUBLIC_API + path, {
      method,
      headers: {
        authorization: await this.authorization(method, path),
        'content-type': 'application/json; charset=UTF-8',
        provider: 'KUBERNETES',
        ...headers,
      },
      ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    });
    const text = await answer.text();
    return {
      status: answer.status,
      headers: answer.headers,
      body: text === '' ? undefined : JSON.parse(text),
    };
  }

  /** Returns the body, and throws on an error status. */
  async call(method: string, path: string, body?: unknown): Promise<Document> {
    const answer = await this.send(method, path, body);
    if (answer.status >= 400) throw new Error(`${method} ${path}: ${answer.status} ${answer.body.detail}`);
    return answer.body;
  }

  /** Read-modify-write of the automation config. */
  async edit(project: string, change: (config: Document) => unknown): Promise<Document> {
    const config = await this.call('GET', `/groups/${project}/automationConfig`);
    await change(config);
    return this.call('PUT', `/groups/${project}/automationConfig`, config);
  }

  /** Like `edit`, by a client that decodes the config into the structs of MongoDB's Go library. */
  async editTyped(project: string, change: (config: Document) => unknown): Promise<Document> {
    const config = asTyped(await this.call('GET', `/groups/${project}/automationConfig`));
    await change(config);
    return this.call('PUT', `/groups/${project}/automationConfig`, config);
  }

  /** Polls the status, by default until every process has reached the goal version. */
  async until(
    project: string,
    done: (status: AutomationStatus) => boolean = atGoal,
    millis = 180_000,
  ): Promise<AutomationStatus> {
    for (const deadline = Date.now() + millis; ; await sleep(200)) {
      const status = await this.call('GET', `/groups/${project}/automationStatus`);
      if (done(status)) return status;
      if (Date.now() > deadline) throw new Error(`timed out with ${JSON.stringify(status, null, 1)}`);
    }
  }
}

/** Drops the `belay` section, and adds the zero values of the fields that the Go library always sends. */
export const asTyped = ({ belay: _, ...config }: Document): Document => ({
  cpsModules: null,
  onlineArchiveModules: null,
  ...config,
  auth: {
    authoritativeSet: false,
    autoAuthMechanism: '',
    autoAuthRestrictions: null,
    disabled: false,
    usersDeleted: null,
    ...config.auth,
    usersWanted: config.auth.usersWanted.map((user: Document) => ({
      authenticationRestrictions: null,
      ...user,
    })),
  },
  processes: config.processes.map((process: Document) => ({
    disabled: false,
    manualMode: false,
    ...process,
    args2_6: { net: {}, systemLog: {}, ...process.args2_6 },
  })),
  sharding: config.sharding.map((cluster: Document) => ({
    collections: null,
    draining: null,
    managedSharding: false,
    tags: null,
    ...cluster,
    shards: cluster.shards.map((shard: Document) => ({ tags: null, ...shard })),
  })),
});

const atGoal = ({ goalVersion, processes }: AutomationStatus): boolean =>
  processes.every((process) => process.lastGoalVersionAchieved === goalVersion);

export interface Endpoint {
  readonly hostname: string;
  readonly port: number;
}

const processOf = (
  name: string,
  { hostname, port }: Endpoint,
  version: string,
  args: object = {},
): Document => ({
  name,
  hostname,
  version,
  processType: 'mongod',
  authSchemaVersion: 5,
  args2_6: {
    net: { port, tls: { mode: 'disabled' } },
    systemLog: { destination: 'file', path: '/var/log/mongodb-mms-automation/mongodb.log' },
    ...args,
  },
});

export function replicaSetConfig(name: string, endpoints: readonly Endpoint[], version = '8.0.23'): Document {
  return {
    processes: endpoints.map((endpoint, i) =>
      processOf(`${name}-${i}`, endpoint, version, {
        replication: { replSetName: name },
        storage: { dbPath: '/data' },
      }),
    ),
    replicaSets: [
      {
        _id: name,
        protocolVersion: '1',
        members: endpoints.map((_, i) => ({ _id: i, host: `${name}-${i}` })),
      },
    ],
    auth: { disabled: false, deploymentAuthMechanisms: ['SCRAM-SHA-256'], usersWanted: [] },
  };
}

/** The endpoints are one router, one config server and one member per shard. */
export function shardedConfig(
  name: string,
  [router, ...others]: readonly Endpoint[],
  version = '8.0.23',
): Document {
  const names = others.map((_, i) => `${name}-${i === 0 ? 'config' : i - 1}`);
  const sets = names.map((set, i) => replicaSetConfig(set, others.slice(i, i + 1), version));
  sets[0].processes[0].args2_6.sharding = { clusterRole: 'configsvr' };
  return {
    ...sets[0],
    processes: [
      ...sets.flatMap((set) => set.processes),
      { ...processOf(`${name}-mongos-0`, router!, version), processType: 'mongos', cluster: name },
    ],
    replicaSets: sets.flatMap((set) => set.replicaSets),
    sharding: [
      { name, configServerReplica: names[0], shards: names.slice(1).map((rs) => ({ _id: rs, rs })) },
    ],
  };
}
