// @module-tag health
/** Replica sets in pods lose their majority in the middle of other work. The outages overlap. Only hosts can adopt a set. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, type ExpectStatic, test } from 'vitest';
import type { MongoDBStatus } from '../../src/model/index.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, primaryPod } from '../support/kubernetes/installation.ts';
import { kubectl } from '../support/kubernetes/kubectl.ts';
import { follow, resource, snapshotStorage } from '../support/kubernetes/recovery.ts';
import {
  type ControlPlane,
  expectOutageReported,
  OUTAGE_TIME_LIMIT,
  type Outage,
} from '../support/outage.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { type Receiver, startReceiver } from '../support/receiver.ts';
import { range } from '../support/restores.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

const NODE_ADDRESS = '10.244.0.1';
const WAIT_LIMIT = 600_000;
let belay: Installation;
let receiver: Receiver;
let s3: TestS3 | undefined;
let plane: ControlPlane;

async function connectToControlPlane(): Promise<ControlPlane> {
  const { namespace } = belay;
  const token = (await belay.cli('token', 'create', 'tests', '--role', 'viewer')).trim();
  const { data } = await belay.get<{ data: Record<string, string> }>('configmap/belay-ca');
  const options = { agent: false, ca: data['mms-ca.crt'], headers: { authorization: `Bearer ${token}` } };
  return {
    namespace,
    receiver,
    get: async (path) => {
      const request = get(`https://belay.${namespace}.svc.cluster.local:7717${path}`, options);
      return text((await once(request, 'response'))[0]);
    },
    describe: (database) => belay.kubectl('describe', `mdb/${database}`),
  };
}

interface Created extends Pick<Outage, 'database' | 'connect'> {
  readonly client: MongoClient;
  readonly primary: string;
  readonly secondaries: readonly [string, string];
}

async function create(database: string, spec: Readonly<Record<string, unknown>> = {}): Promise<Created> {
  await belay.apply(mongodb(database, spec));
  await belay.phase(`mdb/${database}`, 'Running', WAIT_LIMIT);
  const secret = await belay.addUser(database);
  const connect: Outage['connect'] = (options) => belay.connect(secret, options);
  const client = await connect({});
  const primary = await primaryPod(client);
  const [first = '', second = ''] = range(3)
    .map((ordinal) => `${database}-${ordinal}`)
    .filter((pod) => pod !== primary);
  return { database, connect, client, primary, secondaries: [first, second] };
}

const setFinalizers = (pods: readonly string[], finalizers: readonly string[] | null): Promise<unknown> =>
  belay.kubectl('patch', 'pod', ...pods, '--type=merge', '-p', JSON.stringify({ metadata: { finalizers } }));

/** As on a dead node, these pods stay Terminating once they are deleted, and so are not recreated. */
const hold = (pods: readonly string[]): Promise<unknown> => setFinalizers(pods, ['example.com/hold']);
const release = (pods: readonly string[]): Promise<unknown> => setFinalizers(pods, null);

/** Deletes the held pods, and returns when their containers have ended. */
async function stopPods(pods: readonly string[]): Promise<readonly string[]> {
  await belay.kubectl('delete', 'pod', ...pods, '--now', '--wait=false');
  const ended = '--for=jsonpath={.status.containerStatuses[0].state.terminated.reason}';
  await belay.kubectl('wait', 'pod', ...pods, ended, '--timeout=3m');
  return pods;
}

async function podFailure(pods: readonly string[]): Promise<Pick<Outage, 'loseMajority' | 'recover'>> {
  await hold(pods);
  return { loseMajority: () => stopPods(pods), recover: () => release(pods) };
}

/** The resource tells a Kubernetes user the same. */
const expectReported = (expect: ExpectStatic, outage: Outage): Promise<void> =>
  expectOutageReported(expect, plane, {
    ...outage,
    whileDown: async ({ message }: MongoDBStatus) => {
      const { status } = await belay.get(`mdb/${outage.database}`);
      expect.soft(status?.phase).not.toBe('Running');
      expect.soft(status).toMatchObject({
        message: expect.stringContaining(message ?? ''),
        health: { state: 'Down' },
        conditions: expect.arrayContaining([expect.objectContaining({ type: 'Available', status: 'False' })]),
      });
      const events = await belay.kubectl('events', `--for=mdb/${outage.database}`, '--types=Warning');
      expect.soft(events).toContain('MajorityLost');
    },
  });

async function expectVoters(expect: ExpectStatic, { database, client }: Created, count: number) {
  await belay.phase(`mdb/${database}`, 'Running', WAIT_LIMIT);
  expect(await client.db('admin').command({ replSetGetStatus: 1 })).toMatchObject({
    votingMembersCount: count,
  });
}

const claimOf = async (pod: string): Promise<string> => (await belay.get(`pvc/data-${pod}`)).metadata.uid;

describe.skipIf(ownCluster() === undefined).concurrent(
  'a lost majority in pods sends one critical notification and one resolution',
  {
    timeout: OUTAGE_TIME_LIMIT,
  },
  () => {
    beforeAll(async () => {
      [belay, receiver] = await Promise.all([Installation.create('outage'), startReceiver(NODE_ADDRESS)]);
      const set = ['belay', 'notifications', 'set', 'oncall', '--url-file', '-'];
      await kubectl(['-n', belay.namespace, 'exec', '-i', 'belay-server-0', '--', ...set], receiver.url);
      plane = await connectToControlPlane();
    });
    afterAll(async () => {
      // A failed test leaves its pods held.
      const pods = (await belay?.list('pods')) ?? [];
      await Promise.allSettled(pods.map(({ metadata }) => release([metadata.name])));
      await belay?.remove();
      await Promise.all([receiver?.close(), s3?.close()]);
    });

    test('during a rollout', async ({ expect }) => {
      const db = await create('rolling');
      const all = [db.primary, ...db.secondaries];
      const replaced = async (): Promise<readonly string[]> =>
        (await belay.list<{ metadata: { name: string; deletionTimestamp?: string } }>('pods'))
          .filter(({ metadata }) => all.includes(metadata.name) && metadata.deletionTimestamp !== undefined)
          .map(({ metadata }) => metadata.name);
      await hold(all);
      await expectReported(expect, {
        ...db,
        begin: () =>
          belay.patch('mdb/rolling', {
            spec: { podSpec: { podTemplate: { metadata: { labels: { round: 'two' } } } } },
          }),
        isInProgress: async () => (await replaced()).length > 0,
        // The operator itself deleted one of the two.
        loseMajority: async () => {
          const [first = ''] = await replaced();
          return stopPods([first, all.find((pod) => pod !== first) ?? '']);
        },
        recover: () => release(all),
        finish: async () => {
          await expectVoters(expect, db, 3);
          const updated = await belay.kubectl('get', 'pods', '--selector=round=two', '-o', 'name');
          expect(updated.trim().split('\n')).toHaveLength(3);
        },
      });
    });

    test('while a member gets a new volume', async ({ expect }) => {
      const db = await create('repairing');
      const [member] = db.secondaries;
      const claim = await claimOf(member);
      const spec = { mongodbResourceRef: { name: db.database }, type: 'Replace', member };
      await expectReported(expect, {
        ...db,
        // The member has left the set, so the two others are both needed.
        ...(await podFailure([db.primary])),
        begin: () => belay.apply(resource('Operation', 'replace', spec)),
        isInProgress: ({ operations = [], replicaSets }) =>
          operations.some(({ state }) => state === 'Running') && replicaSets[0]?.voters === 2,
        finish: async () => {
          await belay.phase('operation/replace', 'Succeeded', WAIT_LIMIT);
          await expectVoters(expect, db, 3);
          expect(await claimOf(member)).not.toBe(claim);
        },
      });
    });

    test('during a collection restore', async ({ expect }) => {
      s3 = await startS3({ address: NODE_ADDRESS });
      await belay.apply(...snapshotStorage(s3));
      const db = await create('restoring', { backup: { storage: 'main', schedules: PBM_SCHEDULES } });
      const mongodbResourceRef = { name: db.database };
      const shop = db.client.db('shop');
      const documents = range(2_000).map((n) => ({ n, filler: randomBytes(10_000) }));
      await shop.collection('items').insertMany(documents, { writeConcern: { w: 3 } });
      await belay.apply(resource('Backup', 'first', { mongodbResourceRef, type: 'snapshot' }));
      await belay.phase('backups.belay.dev/first', 'Succeeded', WAIT_LIMIT);
      const spec = {
        mongodbResourceRef,
        backup: 'first',
        namespaces: ['shop.items'],
        restoreAs: 'shop.before',
      };
      await expectReported(expect, {
        ...db,
        // The first secondary has the job, and is lost with it.
        ...(await podFailure([db.primary, db.secondaries[0]])),
        begin: () => belay.apply(resource('Restore', 'items', spec)),
        isInProgress: async () => {
          const { items } = JSON.parse(await plane.get(`/api/v1/namespaces/${belay.namespace}/restores`));
          return items[0]?.status?.state === 'Running';
        },
        finish: async () => {
          await belay.phase('restores.belay.dev/items', 'Succeeded', WAIT_LIMIT);
          expect(await shop.collection('before').distinct('n')).toEqual(range(documents.length));
        },
      });
    });

    test('when two claims are lost, until the advised ForceReconfig', async ({ expect }) => {
      const db = await create('wiped');
      const lost = [db.primary, db.secondaries[0]];
      const items = db.client.db('shop').collection('items');
      await expectReported(expect, {
        ...db,
        begin: () => items.insertOne({ item: 'rope' }, { writeConcern: { w: 3 } }),
        isInProgress: () => true,
        loseMajority: async () => {
          const resources = lost.flatMap((pod) => [`pvc/data-${pod}`, `pod/${pod}`]);
          await belay.deleteTogether(resources, '--now');
          return lost;
        },
        recover: () => follow(belay, db.database, 'ForceReconfig'),
        finish: async () => {
          await expectVoters(expect, db, 3);
          expect(await items.distinct('item')).toEqual(['rope']);
        },
      });
    });
  },
);
