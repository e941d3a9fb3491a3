// @module-tag exclusive
// @module-tag health
/** A replica set in three zones, with local volumes. The tests build on each other. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { killNode, ownCluster, startNode } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';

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

describe.skipIf(!ownCluster())('zones', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    // The control plane and the operator get n1, because it is the only node so far.
    belay = await Installation.create('sites');
    await Promise.all(ADDED.map(startNode));
    for (const [node, zone] of Object.entries(ZONES))
      await kubectl(['label', 'node', node, `${ZONE}=${zone}`, '--overwrite']);
    const replicaSetSettings = { getLastErrorModes: { twoSites: { site: 2 } } };
    await belay.apply(mongodb('orders', { podSpec, sites: sites('a', 'b', 'c'), replicaSetSettings }));
    await belay.phase('mdb/orders', 'Running');
    const secret = await belay.addUser('orders');
    client = await belay.connect(secret);
    writer = await MajorityWriter.start(await belay.connect(secret), 100);
  }, 900_000);
  beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await belay.diagnostics())));
  afterAll(async () => {
    await writer?.close();
    await belay?.remove();
    if (process.env['BELAY_TEST_KEEP']) return;
    await Promise.all(ADDED.map(killNode));
    await kubectl(['delete', 'node', ...ADDED, '--ignore-not-found']);
    await kubectl(['label', 'node', 'n1', `${ZONE}-`]);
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
