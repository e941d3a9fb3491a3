/**
 * Replica sets in pods that Belay does not manage, with the names, Secrets, volumes and options of the Bitnami chart and
 * of the Community operator. They run the test image's mongod, and the test initiates them.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { type Document, MongoClient, type MongoClientOptions } from 'mongodb';
import { MONGODB } from '../mongodb.ts';
import { secretOf } from '../suppliedCertificates.ts';
import type { Installation } from './installation.ts';
import { helm, setting, until } from './kubectl.ts';

const MONGOD = `/opt/mongodb/${MONGODB}/bin/mongod`;
const SMALL = '--wiredTigerCacheSizeGB 0.25 --setParameter shutdownTimeoutMillisForSignaledShutdown=100';
const ROOT = { username: 'root', password: 'root-secret-1' };

export class OldSet {
  readonly name: string;
  readonly hosts: readonly string[];
  readonly #belay: Installation;
  /** Of the StatefulSets. */
  readonly #prefix: string;
  readonly #tls: MongoClientOptions;

  constructor(belay: Installation, name: string, prefix: string, pods: readonly string[], tls = {}) {
    this.#belay = belay;
    this.name = name;
    this.#prefix = prefix;
    this.hosts = pods.map((pod) => `${pod}.${belay.namespace}.svc.cluster.local:27017`);
    this.#tls = tls;
  }

  /** `login` is that of a member. */
  async initiate(login: MongoClientOptions, entries: readonly Document[] = []): Promise<this> {
    const ask = (host: string | undefined, command: Document): Promise<Document> => {
      const options = { directConnection: true, ...this.#tls, ...login };
      const client = new MongoClient(`mongodb://${host}`, options);
      return client
        .db('admin')
        .command(command)
        .finally(() => client.close());
    };
    const members = this.hosts.map((host, _id) => ({ _id, host, ...entries[_id] }));
    for (const host of this.hosts)
      await until(`${host} to listen`, () => ask(host, { ping: 1 }).catch(() => null));
    // Only the first member is electable at first.
    const initial = members.map((member, i) => (i === 0 ? member : { ...member, priority: 0 }));
    const [first] = this.hosts;
    await ask(first, { replSetInitiate: { _id: this.name, members: initial } });
    await until('a primary', async () => (await ask(first, { hello: 1 }))['isWritablePrimary']);
    const writeConcern = { w: 'majority' };
    await ask(first, { createUser: ROOT.username, pwd: ROOT.password, roles: ['root'], writeConcern });
    const { term: _, ...config } = await this.config();
    await this.command({ replSetReconfig: { ...config, members, version: config['version'] + 1 } });
    return this;
  }

  /** With the connection string that applications have. */
  connect(): Promise<MongoClient> {
    const options = { replicaSet: this.name, auth: ROOT, serverSelectionTimeoutMS: 90_000, ...this.#tls };
    return new MongoClient(`mongodb://${this.hosts.join()}`, options).connect();
  }

  async command(command: Document): Promise<Document> {
    const client = await this.connect();
    return client
      .db('admin')
      .command(command)
      .finally(() => client.close());
  }

  async config(): Promise<Document> {
    return (await this.command({ replSetGetConfig: 1 }))['config'];
  }

  /** Counts the elections. */
  async term(): Promise<number> {
    return (await this.command({ replSetGetStatus: 1 }))['term'];
  }

  /** After an abort, a member with a higher priority can still take over, when its step-down period has ended. */
  async untilPriorityTakeover(): Promise<void> {
    const { members } = await this.config();
    const highest = Math.max(...members.map(({ priority }: Document) => priority));
    await until('a member with the highest priority to be the primary', async () => {
      const { me } = await this.command({ hello: 1 });
      return members.some(({ host, priority }: Document) => host === me && priority === highest);
    });
  }

  /** What an abort must give back. */
  async settings(): Promise<Document> {
    const { members } = await this.config();
    const { users } = await this.command({ usersInfo: 1 });
    return { members: members.sort((a: Document, b: Document) => a['_id'] - b['_id']), users };
  }

  /** Whatever would change if a StatefulSet, pod, container or claim were touched. */
  async objects(): Promise<readonly unknown[]> {
    const all = await this.#belay.list<Document>('statefulsets,pods,pvc');
    return all
      .filter(({ metadata }) => metadata.name.includes(this.#prefix))
      .map(
        ({
          metadata: { name, uid, labels, annotations, ownerReferences, deletionTimestamp },
          spec,
          status,
        }) => [
          { name, uid, labels, annotations, ownerReferences, deletionTimestamp, spec },
          status.containerStatuses?.map(({ containerID }: Document) => containerID),
        ],
      );
  }
}

const headless = (name: string, metadata: Document = {}): Document => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name, ...metadata },
  spec: {
    clusterIP: 'None',
    publishNotReadyAddresses: true,
    selector: { app: name },
    ports: [{ name: 'mongodb', port: 27_017 }],
  },
});

const container = (name: string, script: string, mounts: Document, fields: Document = {}): Document => ({
  name,
  image: setting('BELAY_TEST_IMAGE'),
  command: ['sh', '-c', script],
  // A pod without a request gets almost no CPU time on a busy node.
  resources: { requests: { cpu: '20m' } },
  volumeMounts: Object.entries(mounts).map(([name, mountPath]) => ({ name, mountPath })),
  ...fields,
});

interface Workload {
  readonly service: string;
  readonly replicas: number;
  readonly containers: readonly Document[];
  readonly claims?: readonly string[];
  readonly volumes?: readonly Document[];
  readonly metadata?: Document;
}

const statefulSet = (
  name: string,
  { service, replicas, claims = [], metadata, ...pod }: Workload,
): Document => ({
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name, ...metadata },
  spec: {
    replicas,
    serviceName: service,
    selector: { matchLabels: { app: service } },
    template: {
      metadata: { labels: { app: service } },
      spec: { securityContext: { fsGroup: 2000 }, ...pod },
    },
    volumeClaimTemplates: claims.map((claim) => ({
      metadata: { name: claim },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '8Gi' } } },
    })),
  },
});

const keyFrom = (name: string, key: string): Document => ({
  env: [{ name: 'KEY', valueFrom: { secretKeyRef: { name, key } } }],
});
const withKey = (password: string): MongoClientOptions => ({
  auth: { username: '__system', password },
  authSource: 'local',
});

const BITNAMI_OPTIONS = {
  storage: { dbPath: '/bitnami/mongodb', directoryPerDB: false },
  systemLog: { quiet: false, verbosity: 0 },
  net: {
    port: 27_017,
    unixDomainSocket: { enabled: true, pathPrefix: '/tmp' },
    ipv6: false,
    bindIpAll: true,
  },
  replication: { replSetName: 'rs0', enableMajorityReadConcern: true },
  processManagement: { fork: false, pidFilePath: '/tmp/mongodb.pid' },
  setParameter: { enableLocalhostAuthBypass: false },
  security: { authorization: 'enabled', keyFile: '/tmp/keyfile' },
};

/** The Helm release `shop`: two members with claims, and an arbiter without one. */
export async function bitnamiSet(belay: Installation): Promise<OldSet> {
  const key = randomBytes(5).toString('hex');
  const script = `umask 077; echo "$KEY" > /tmp/keyfile; echo '${JSON.stringify(BITNAMI_OPTIONS)}' > /tmp/mongodb.conf
    exec ${MONGOD} -f /tmp/mongodb.conf ${SMALL}`;
  const containers = [
    container(
      'mongodb',
      script,
      { datadir: '/bitnami/mongodb' },
      keyFrom('shop-mongodb', 'mongodb-replica-set-key'),
    ),
  ];
  const [members, arbiter] = ['shop-mongodb-headless', 'shop-mongodb-arbiter-headless'] as const;
  const objects = [
    secretOf('shop-mongodb', { 'mongodb-root-password': ROOT.password, 'mongodb-replica-set-key': key }),
    headless(members),
    headless(arbiter),
    statefulSet('shop-mongodb', { service: members, replicas: 2, containers, claims: ['datadir'] }),
    statefulSet('shop-mongodb-arbiter', {
      service: arbiter,
      replicas: 1,
      containers,
      volumes: [{ name: 'datadir', emptyDir: {} }],
    }),
  ];
  const chart = mkdtempSync(path.join(os.tmpdir(), 'belay-chart-'));
  mkdirSync(path.join(chart, 'templates'));
  writeFileSync(path.join(chart, 'Chart.yaml'), 'apiVersion: v2\nname: mongodb\nversion: 1.0.0\n');
  for (const [i, object] of objects.entries())
    writeFileSync(path.join(chart, 'templates', `${i}.yaml`), JSON.stringify(object));
  await helm(['install', 'shop', chart, '--namespace', belay.namespace]).finally(() =>
    rmSync(chart, { recursive: true }),
  );
  const pods = [
    `shop-mongodb-0.${members}`,
    `shop-mongodb-1.${members}`,
    `shop-mongodb-arbiter-0.${arbiter}`,
  ];
  const set = new OldSet(belay, 'rs0', 'shop-mongodb', pods);
  await set.initiate(withKey(key), [{ priority: 5 }, {}, { arbiterOnly: true }]);
  await set.command({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 'majority' } });
  return set;
}

const COMMUNITY_GROUP = 'mongodbcommunity.mongodb.com';
const COMMUNITY_CRD = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `mongodbcommunity.${COMMUNITY_GROUP}` },
  spec: {
    group: COMMUNITY_GROUP,
    scope: 'Namespaced',
    names: { kind: 'MongoDBCommunity', plural: 'mongodbcommunity' },
    versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
  },
};
const COMMUNITY_KEYFILE = '/var/lib/mongodb-mms-automation/authentication/keyfile';
const COMMUNITY_OPTIONS = {
  net: { bindIp: '0.0.0.0', port: 27_017 },
  replication: { replSetName: 'catalog' },
  security: { authorization: 'enabled', keyFile: COMMUNITY_KEYFILE },
  setParameter: { authenticationMechanisms: 'SCRAM-SHA-256' },
  storage: { dbPath: '/data', wiredTiger: { engineConfig: { journalCompressor: 'zlib' } } },
};

/** The MongoDBCommunity `catalog`, which owns its objects. mongod waits for the files that the other container writes. */
export async function communitySet(belay: Installation): Promise<OldSet> {
  await belay.apply(COMMUNITY_CRD);
  await belay.kubectl('wait', `crd/${COMMUNITY_CRD.metadata.name}`, '--for=condition=Established');
  const owner = { apiVersion: `${COMMUNITY_GROUP}/v1`, kind: 'MongoDBCommunity' };
  await belay.apply({ ...owner, metadata: { name: 'catalog' } });
  const { uid } = (await belay.get('mongodbcommunity/catalog')).metadata;
  const metadata = { ownerReferences: [{ ...owner, name: 'catalog', uid, controller: true }] };
  const key = randomBytes(375).toString('base64');
  const conf = '/data/automation-mongod.conf';
  const mounts = { 'data-volume': '/data', 'catalog-keyfile': path.dirname(COMMUNITY_KEYFILE) };
  const agent = `umask 077; echo '${JSON.stringify(COMMUNITY_OPTIONS)}' > ${conf}; printf %s "$AGENT_KEY" > ${COMMUNITY_KEYFILE}
    trap exit TERM; sleep 3650d & wait`;
  const server = `until [ -s ${conf} -a -s ${COMMUNITY_KEYFILE} ]; do sleep 1; done; exec ${MONGOD} -f ${conf} ${SMALL}`;
  await belay.apply(
    { ...secretOf('catalog-keyfile', { keyfile: key }), metadata: { name: 'catalog-keyfile', ...metadata } },
    headless('catalog-svc', metadata),
    statefulSet('catalog', {
      metadata,
      service: 'catalog-svc',
      replicas: 3,
      claims: ['data-volume', 'logs-volume'],
      volumes: [{ name: 'catalog-keyfile', emptyDir: {} }],
      containers: [
        container('mongod', server, mounts),
        container('mongodb-agent', agent, mounts, {
          env: [{ name: 'AGENT_KEY', value: key }],
          readinessProbe: { exec: { command: ['test', '-s', conf] }, periodSeconds: 2 },
        }),
      ],
    }),
  );
  const pods = [0, 1, 2].map((i) => `catalog-${i}.catalog-svc`);
  return new OldSet(belay, 'catalog', 'catalog', pods).initiate(withKey(key));
}

/** The StatefulSet `ledger`, whose one member has no keyfile. `pem` is its key and certificate. */
export async function x509Set(belay: Installation, ca: string, pem: string): Promise<OldSet> {
  const tls = '--tlsMode requireTLS --tlsCertificateKeyFile /tls/pem --tlsCAFile /tls/ca';
  const script = `exec ${MONGOD} --replSet Ledger_1 --dbpath /data --bind_ip_all --clusterAuthMode x509 --auth ${tls} --tlsAllowConnectionsWithoutCertificates ${SMALL}`;
  await belay.apply(
    secretOf('ledger-tls', { ca, pem }),
    headless('ledger'),
    statefulSet('ledger', {
      service: 'ledger',
      replicas: 1,
      claims: ['data'],
      volumes: [{ name: 'tls', secret: { secretName: 'ledger-tls' } }],
      containers: [container('mongod', script, { data: '/data', tls: '/tls' })],
    }),
  );
  const set = new OldSet(belay, 'Ledger_1', 'ledger', ['ledger-0.ledger'], { tls: true, ca });
  return set.initiate({ authMechanism: 'MONGODB-X509', cert: pem, key: pem });
}
