// @module-tag exclusive
// @module-tag health
/** Replica sets in three zones and in two, with local volumes. The tests of a group build on each other. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { formatMoment, SECOND } from '../../src/base/units.ts';
import type { MongoDBStatus } from '../../src/model/index.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { killNode, ownCluster, startNode } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { follow, resource, snapshotStorage } from '../support/kubernetes/recovery.ts';
import { NODE_ADDRESS } from '../support/kubernetes/vault.ts';
import { startS3 } from '../support/s3.ts';

const ZONE = 'topology.kubernetes.io/zone';
const ZONES = { n1: 'c', n2: 'b', n3: 'a' };
const ADDED = ['n2', 'n3'] as const;
const LIMIT = 240_000;
const podSpec = { persistence: { single: { storageClass: 'local' } } };

let belay: Installation;
let client: MongoClient;
let writer: MajorityWriter;

const sites = (...names: readonly string[]) => names.map((name) => ({ name }));
const pods = (field: string): Promise<string> =>
  belay.kubectl('get', 'pods', '-l', 'belay.dev/statefulset=orders', `-o=jsonpath={.items[*].${field}}`);

const untilPrimaryIn = (site: string): Promise<boolean> =>
  until(
    `a primary in ${site}`,
    () =>
      client
        .db('admin')
        .command({ hello: 1 })
        .then(
          ({ tags }) => tags?.site === site,
          () => false,
        ),
    LIMIT,
  );

/** Zone a has two of three members. It accepts writes while zone b is down, and is then lost itself. */
async function failOverAndBack(): Promise<void> {
  const [a, b] = [
    { name: 'a', members: 2 },
    { name: 'b', members: 1 },
  ];
  const s3 = await startS3({ address: NODE_ADDRESS });
  onTestFinished(() => s3.close());
  const backup = { storage: 'main', recoveryWindow: '14d', archiveInterval: '2s' };
  await belay.apply(...snapshotStorage(s3), mongodb('ledger', { podSpec, sites: [a, b], backup }));
  await belay.phase('mdb/ledger', 'Running');
  client = await belay.connect(await belay.addUser('ledger'));
  const items = (name = 'items') => client.db('shop').collection<{ _id: string }>(name);
  const write = (_id: string, w: 3 | 'majority'): Promise<unknown> =>
    items().insertOne({ _id }, { writeConcern: { w } });
  const status = async (): Promise<MongoDBStatus> =>
    JSON.parse(await belay.cli('get', 'mongodb', 'ledger', '-n', belay.namespace, '-o', 'json')).status;
  const untilOffered = async (): Promise<number> => {
    const time = Date.now() + SECOND;
    const end = async (): Promise<number> => Date.parse((await status()).backup?.restorable.at(-1)?.to ?? '');
    await until('the archive', async () => (await end()) > time, LIMIT);
    return time;
  };
  await untilPrimaryIn('a');
  await write('shared', 3);
  await untilOffered();

  await killNode('n2');
  await write('only-in-a', 'majority');
  const abandonedAt = await untilOffered();
  await killNode('n3');
  await startNode('n2');
  const plan = (): Promise<string> =>
    belay.kubectl('exec', 'belay-server-0', '--', 'sh', '-c', 'belay site failover a --plan || true');
  await until('the plan', async () => (await plan()).includes('ledger is forced'), LIMIT);
  await follow(belay, 'ledger', 'ForceReconfig');
  await belay.patch('mdb/ledger', { spec: { sites: [b, a] } });
  await untilPrimaryIn('b');
  await write('in-b', 'majority');
  const continuedAt = await untilOffered();

  await startNode('n3');
  await belay.phase('mdb/ledger', 'Running', 2 * LIMIT);
  const saved = await until(
    'the files of a returned member',
    async () => {
      const { problems = [], members } = await status();
      const returned = members.filter(({ site }) => site === 'a').map(({ name }) => name);
      return returned.flatMap((pod) =>
        problems.flatMap(({ code, message, details }) =>
          code === 'AbandonedWrites' && message.includes(`${pod} has saved`) && details && 'path' in details
            ? { pod, path: String(details.path) }
            : [],
        ),
      )[0];
    },
    LIMIT,
  );
  const file = await belay.kubectl('exec', saved.pod, '--', 'cat', `${saved.path}/shop.items/abandoned.bson`);
  expect(file.match(/shared|only-in-a|in-b/g)).toEqual(['only-in-a']);

  await belay.patch('mdb/ledger', { spec: { sites: [a, b] } });
  await untilPrimaryIn('a');
  await write('back', 3);
  expect(await items().distinct('_id')).toEqual(['back', 'in-b', 'shared']);
  for (const [name, time, ids] of [
    ['abandoned', abandonedAt, ['shared']],
    ['continued', continuedAt, ['in-b', 'shared']],
  ] as const) {
    const copy = { pointInTime: formatMoment(time), namespaces: ['shop.items'], restoreAs: `shop.${name}` };
    await belay.apply(resource('Restore', name, { mongodbResourceRef: { name: 'ledger' }, ...copy }));
    await belay.phase(`restores.belay.dev/${name}`, 'Succeeded');
    expect(await items(name).distinct('_id')).toEqual(ids);
  }
}

describe.skipIf(!ownCluster())('zones', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    // The control plane and the operator get n1, because it is the only node so far.
    belay = await Installation.create('sites');
    await Promise.all(ADDED.map(startNode));
    for (const [node, zone] of Object.entries(ZONES))
      await kubectl(['label', 'node', node, `${ZONE}=${zone}`, '--overwrite']);
  }, 900_000);
  beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await belay.diagnostics())));
  afterAll(async () => {
    await belay?.remove();
    if (process.env['BELAY_TEST_KEEP']) return;
    await Promise.all(ADDED.map(killNode));
    await kubectl(['delete', 'node', ...ADDED, '--ignore-not-found']);
    await kubectl(['label', 'node', 'n1', `${ZONE}-`]);
  });

  describe('three', () => {
    beforeAll(async () => {
      const replicaSetSettings = { getLastErrorModes: { twoSites: { site: 2 } } };
      await belay.apply(mongodb('orders', { podSpec, sites: sites('a', 'b', 'c'), replicaSetSettings }));
      await belay.phase('mdb/orders', 'Running');
      const secret = await belay.addUser('orders');
      client = await belay.connect(secret);
      writer = await MajorityWriter.start(await belay.connect(secret), 100);
    }, 900_000);
    afterAll(async () => {
      await writer?.close();
      await belay.kubectl('delete', 'mdb/orders', '--wait=false');
    });

    test('each pod runs in its zone, tolerates a silent node for good, and the primary is in the first zone', async () => {
      expect(await pods('spec.nodeName')).toBe('n3 n2 n1');
      expect(await pods('spec.tolerations[*].key')).toContain('node.kubernetes.io/unreachable');
      expect(await pods('spec.tolerations[*].tolerationSeconds')).toBe('');
      await untilPrimaryIn('a');
      await client
        .db('shop')
        .collection('sites')
        .insertOne({}, { writeConcern: { w: 'twoSites' as never } });
    });

    test('a new order moves the primary, and replaces no pod', async () => {
      const before = await pods('metadata.uid');
      await belay.patch('mdb/orders', { spec: { sites: sites('b', 'a', 'c') } });
      await untilPrimaryIn('b');
      await belay.phase('mdb/orders', 'Running');
      expect(await pods('metadata.uid')).toBe(before);
    });

    test('the first zone loses power and returns, the primary moves back, and no write is lost', async () => {
      await killNode('n2');
      await untilPrimaryIn('a');
      await writer.proceeds();
      await startNode('n2');
      await untilPrimaryIn('b');
      await belay.phase('mdb/orders', 'Running');
      await writer.proceeds();
      expect(await writer.stop()).toMatchObject({ lost: 0 });
    });
  });

  test(
    'the larger of two fails over and returns, and its own writes are in the reported files',
    { timeout: 1_200_000 },
    failOverAndBack,
  );
});
