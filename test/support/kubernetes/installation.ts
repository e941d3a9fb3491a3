/** The Helm chart installed in a namespace of its own. */
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { MINIMUM_SHARED_MEMORY, memoryText } from '../../../src/model/mongodb/minimumMemory.ts';
import { listAt, textAt } from '../../../src/model/schema/paths.ts';
import { MONGODB } from '../mongodb.ts';
import { helm, kubectl, setting, until } from './kubectl.ts';

export const CHART: string = path.resolve(import.meta.dirname, '../../../packaging/helm/belay');

/** Applies a chart's CRDs as the manual's upgrade does. */
export const applyCrds = (chart = CHART): Promise<string> =>
  kubectl(['apply', '--server-side', '--force-conflicts', '-f', `${chart}/crds`]);

/** Several installations must fit on a node with two cores. Members have the smallest memory limit, and no quiesce period. */
export const SMALL = {
  server: { resources: { requests: { cpu: '20m' } } },
  operator: { replicas: 1, resources: { requests: { cpu: '20m' } } },
  database: {
    podTemplate: {
      spec: {
        containers: [
          {
            name: 'mongodb-enterprise-database',
            env: [{ name: 'BELAY_QUIESCE_MILLIS', value: '0' }],
            resources: {
              requests: { cpu: '20m', memory: '512Mi' },
              limits: { memory: memoryText(MINIMUM_SHARED_MEMORY.mongod) },
            },
          },
        ],
      },
    },
  },
};

/** Kubernetes checks a namespace that is being deleted again after half of its pods' grace period. */
export const SHORT_GRACE = { database: { podTemplate: { spec: { terminationGracePeriodSeconds: 60 } } } };

export interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly uid: string; readonly generation?: number };
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly status?: {
    readonly phase?: string;
    readonly message?: string;
    readonly observedGeneration?: number;
    readonly [field: string]: unknown;
  };
}

/** A three-member replica set with SCRAM in the chart's project, unless `spec` says otherwise. */
export const mongodb = (name: string, spec: Readonly<Record<string, unknown>> = {}): object => ({
  apiVersion: 'mongodb.com/v1',
  kind: 'MongoDB',
  metadata: { name },
  spec: {
    ...((spec['type'] ?? 'ReplicaSet') === 'ReplicaSet' ? { type: 'ReplicaSet', members: 3 } : {}),
    version: MONGODB,
    opsManager: { configMapRef: { name: 'belay-project' } },
    credentials: 'belay-credentials',
    security: { authentication: { enabled: true, modes: ['SCRAM'] } },
    ...spec,
  },
});

export async function primaryPod(client: MongoClient): Promise<string> {
  const { me } = await client.db('admin').command({ hello: 1 });
  return me.split('.')[0];
}

const stream = (documents: readonly (object | string)[]): string =>
  documents.map((item) => `---\n${typeof item === 'string' ? item : JSON.stringify(item)}\n`).join('');

export class Installation {
  readonly namespace: string;
  readonly #clients: MongoClient[] = [];

  constructor(namespace: string) {
    this.namespace = namespace;
  }

  static async create(prefix: string, values: object = {}): Promise<Installation> {
    const installation = new Installation(`${prefix}-${randomBytes(2).toString('hex')}`);
    try {
      await installation.upgrade(SMALL, values);
    } catch (error) {
      await installation.remove();
      throw error;
    }
    return installation;
  }

  /** Installs or upgrades the release. Earlier values are kept. */
  async upgrade(...values: readonly object[]): Promise<void> {
    const args = [
      ...['upgrade', '--install', 'belay', CHART, '--namespace', this.namespace, '--create-namespace'],
      // A reused cluster may have older CRDs.
      '--force-conflicts',
      ...[
        '--reset-then-reuse-values',
        '--set',
        `image=${setting('BELAY_TEST_IMAGE')}`,
        '--values=-',
        '--wait',
      ],
    ];
    await this.#diagnosed(helm(args, stream(values)));
  }

  /** Whatever would change if a pod, its container or its mongod were restarted. */
  async processes(database: string): Promise<readonly unknown[]> {
    const pods = (await this.list('pods')).filter(
      ({ metadata: { name } }) => name.startsWith(`${database}-`) && /-\d+$/.test(name),
    );
    return Promise.all(
      pods.map(async ({ metadata: { name, uid }, status }) => [
        name,
        uid,
        textAt(listAt(status, 'containerStatuses')[0], 'containerID'),
        await this.kubectl('exec', name, '--', 'sh', '-c', 'grep -lx mongod /proc/[0-9]*/comm; true'),
      ]),
    );
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return kubectl(['--namespace', this.namespace, ...args]);
  }

  /**
   * Deletes objects that a StatefulSet creates again, and waits until their UIDs are gone. kubectl waits for one object after
   * another, and never returns if one is replaced just as the wait for it begins.
   */
  async deleteTogether(resources: readonly string[], ...flags: readonly string[]): Promise<void> {
    const uids = async (): Promise<string[]> => {
      const columns = ['--no-headers', '-o=custom-columns=UID:.metadata.uid'];
      return (await this.kubectl('get', ...resources, '--ignore-not-found', ...columns)).match(/\S+/g) ?? [];
    };
    const before = await uids();
    await this.kubectl('delete', ...resources, '--wait=false', ...flags);
    await until(`the deletion of ${resources.join(', ')}`, async () =>
      (await uids()).every((uid) => !before.includes(uid)),
    );
  }

  /** Runs `belay` in the control plane's pod. */
  cli(...args: readonly string[]): Promise<string> {
    return this.kubectl('exec', 'belay-server-0', '--', 'belay', ...args);
  }

  apply(...documents: readonly (object | string)[]): Promise<string> {
    return kubectl(['--namespace', this.namespace, 'apply', '-f', '-'], stream(documents));
  }

  async get<T = Resource>(resource: string): Promise<T> {
    return JSON.parse(await this.kubectl('get', resource, '-o', 'json'));
  }

  async list<T = Resource>(kind: string): Promise<T[]> {
    return (await this.get<{ items: T[] }>(kind)).items;
  }

  patch(resource: string, patch: object): Promise<string> {
    return this.kubectl('patch', resource, '--type=merge', '-p', JSON.stringify(patch));
  }

  async secret(name: string): Promise<Record<string, string>> {
    const { data } = await this.get<{ data: Record<string, string> }>(`secret/${name}`);
    return Object.fromEntries(
      Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]),
    );
  }

  /** Waits until the current generation of the resource has the phase. */
  phase(resource: string, phase: string, millis = 300_000): Promise<Resource> {
    const wait = (field: string, value: unknown): Promise<string> =>
      this.kubectl('wait', resource, `--for=jsonpath={.status.${field}}=${value}`, `--timeout=${millis}ms`);
    const reached = async (): Promise<Resource | false> => {
      await wait('phase', phase);
      const found = await this.get(resource);
      return (
        found.status?.phase === phase &&
        found.status.observedGeneration === found.metadata.generation &&
        found
      );
    };
    return this.#diagnosed(until(`${resource} to be ${phase}`, reached, millis));
  }

  /** Creates the user `app` with the root role. Returns the name of its connection Secret. */
  async addUser(database: string, password = `p@ss:/%+ ${randomBytes(8).toString('hex')}`): Promise<string> {
    const name = `${database}-app`;
    await this.apply(
      {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name: `${name}-password` },
        stringData: { password },
      },
      {
        apiVersion: 'mongodb.com/v1',
        kind: 'MongoDBUser',
        metadata: { name },
        spec: {
          username: 'app',
          db: 'admin',
          mongodbResourceRef: { name: database },
          passwordSecretKeyRef: { name: `${name}-password`, key: 'password' },
          roles: [{ name: 'root', db: 'admin' }],
        },
      },
    );
    await this.phase(`mdbu/${name}`, 'Updated');
    return `${database}-${name}-admin`;
  }

  async connect(
    secretName: string,
    { srv = false, ...options }: MongoClientOptions & { readonly srv?: boolean } = {},
  ): Promise<MongoClient> {
    const secret = await this.secret(secretName);
    const client = new MongoClient(String(secret[`connectionString.standard${srv ? 'Srv' : ''}`]), {
      ...(secret['ca.crt'] && !options.tlsCAFile && { ca: String(secret['ca.crt']) }),
      ...options,
    });
    this.#clients.push(client);
    return client.connect();
  }

  /** Returns null if the pod was evicted, and otherwise the refusal. */
  evict(pod: string, dryRun = false): Promise<string | null> {
    return kubectl(
      [
        'create',
        '--raw',
        `/api/v1/namespaces/${this.namespace}/pods/${pod}/eviction${dryRun ? '?dryRun=All' : ''}`,
        '-f',
        '-',
      ],
      JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } }),
    ).then(
      () => null,
      (error: Error) => error.message.replace(/^Command failed.*\n/, ''),
    );
  }

  async diagnostics(): Promise<string> {
    const statuses = 'jsonpath={range .items[*]}{.kind}/{.metadata.name} {.status}{"\\n"}{end}';
    const outputs = [
      this.kubectl(
        'get',
        'mdb,mdbu,backups.belay.dev,restores.belay.dev,restoredrills,operations.belay.dev',
        '-o',
        statuses,
      ),
      this.kubectl('get', 'statefulsets,pods,pvc'),
      this.kubectl('get', 'events', '--field-selector=type=Warning'),
      this.kubectl('logs', '--selector=!no-such-label', '--prefix', '--tail=20', '--ignore-errors'),
    ];
    return (await Promise.all(outputs.map((output) => output.catch(String)))).join('\n');
  }

  #diagnosed<T>(work: Promise<T>): Promise<T> {
    return work.catch(async (error: Error) => {
      throw new Error(`${error.message}\n${await this.diagnostics()}`);
    });
  }

  /** `helm uninstall --wait` sometimes fails at once, with an object that is still terminating. */
  async uninstall(): Promise<void> {
    await helm(['uninstall', 'belay', '--namespace', this.namespace, '--ignore-not-found']);
    const pods = [
      'get',
      'pods',
      '-l',
      'app.kubernetes.io/name=belay,app.kubernetes.io/instance=belay',
      '-o',
      'name',
    ];
    await until("the release's pods to end", async () => (await this.kubectl(...pods)) === '');
  }

  /** Deletes everything, unless BELAY_TEST_KEEP is set. */
  async remove(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    if (process.env['BELAY_TEST_KEEP']) return;
    await this.uninstall();
    await kubectl(['delete', 'namespace', this.namespace, '--wait=false', '--ignore-not-found']);
    // No operator is left to remove the finalizers.
    const kinds =
      'mdb,mdbu,backups.belay.dev,restores.belay.dev,restoredrills,operations.belay.dev,backupstorages.belay.dev';
    const patch = ['patch', '-f', '-', '--type=merge', '-p', '{"metadata":{"finalizers":null}}'];
    await this.kubectl('get', kinds, '-o', 'json')
      .then((resources) => kubectl(patch, resources))
      // There may be none, or they are already gone.
      .catch(() => {});
    await this.kubectl('delete', 'pods', '--all', '--now', '--wait=false');
  }
}
