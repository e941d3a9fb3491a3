// @module-tag exclusive
// @module-tag health
/** Drains and node failures on three nodes, under a majority writer. Each test builds on the previous ones. */
import fs from 'node:fs';
import path from 'node:path';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { type AddedNode, killNode, ownCluster, startNode } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { advised, follow, paste } from '../support/kubernetes/recovery.ts';

const ADDED = ['n2', 'n3'] as const;
const NODES = ['n1', ...ADDED];
const MEMBERS = ['orders-0', 'orders-1', 'orders-2'];
const SERVER = 'belay-server-0';
const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute';

let belay: Installation;
let client: MongoClient;
let writer: MajorityWriter;

const nodeOf = async (pod: string): Promise<string> =>
  String((await belay.get(`pod/${pod}`)).spec?.['nodeName']);
const memberNodes = (): Promise<string[]> => Promise.all(MEMBERS.map(nodeOf));
const memberOn = async (node: string): Promise<string> =>
  String(MEMBERS[(await memberNodes()).indexOf(node)]);
const claimOf = async (member: string): Promise<string> =>
  (await belay.get(`pvc/data-${member}`)).metadata.uid;

/** Installs with the control plane on a node that can be killed, and an operator on each such node. */
function installFor(storageClass: string): void {
  let failed = false;
  beforeAll(async () => {
    await kubectl(['cordon', 'n1']);
    belay = await Installation.create(storageClass, { operator: { replicas: 2 }, server: { storageClass } });
    await kubectl(['uncordon', 'n1']);
    await belay.apply(mongodb('orders', { podSpec: { persistence: { single: { storageClass } } } }));
    await belay.phase('mdb/orders', 'Running');
    const secret = await belay.addUser('orders');
    client = await belay.connect(secret);
    writer = await MajorityWriter.start(await belay.connect(secret), 100);
  });
  beforeEach(({ skip, onTestFailed }) => {
    skip(failed, 'an earlier step failed');
    onTestFailed(async () => {
      failed = true;
      console.error(await belay.diagnostics());
    });
  });
  afterAll(async () => {
    await writer?.close();
    await belay?.remove();
    await kubectl(['uncordon', ...NODES]);
  });
}

async function untilHealthy(): Promise<void> {
  const healthy = async (): Promise<boolean> => {
    const admin = client.db('admin');
    const writeConcern = { w: 3, wtimeoutMS: 5_000 };
    await client.db('shop').collection('items').insertOne({}, { writeConcern });
    const { config } = await admin.command({ replSetGetConfig: 1 });
    return config.members.filter(({ votes }: { votes: number }) => votes === 1).length === 3;
  };
  await until('three voting members', () => healthy().catch(() => false));
  await belay.phase('mdb/orders', 'Running');
  await writer.proceeds();
}

/** Drains as the manual says, and puts the node back into service. */
async function drain(node: string, beforeUncordon?: () => Promise<void>): Promise<void> {
  await kubectl(['drain', node, '--delete-emptydir-data', '--ignore-daemonsets', '--timeout=8m']);
  expect(
    await belay.kubectl('get', 'pods', `--field-selector=spec.nodeName=${node},status.phase=Running`),
  ).toBe('');
  await beforeUncordon?.();
  await kubectl(['uncordon', node]);
}

/** From the members' own logs: when each began to shut down, and when it was a secondary again. */
async function outagesSince(start: number): Promise<readonly { member: string; from: number; to: number }[]> {
  const ofMember = async (member: string) => {
    const volume = path.join(String(ownCluster()), 'volumes', `pvc-${await claimOf(member)}`);
    const entries = fs
      .globSync(`${volume}/**/mongod.log*`)
      .flatMap((file) => fs.readFileSync(file, 'utf8').split('\n'))
      .filter((line) => /"id":4784900,|"newState":"SECONDARY"/.test(line))
      .map((line) => JSON.parse(line))
      .map(({ id, t }) => ({ stops: id === 4784900, at: Date.parse(t.$date) }))
      .filter(({ at }) => at >= start)
      .sort((a, b) => a.at - b.at);
    return entries
      .filter(({ stops }) => stops)
      .map(({ at: from }) => ({
        member,
        from,
        to: entries.find(({ stops, at }) => !stops && at > from)?.at ?? Infinity,
      }));
  };
  return (await Promise.all(MEMBERS.map(ofMember))).flat().sort((a, b) => a.from - b.from);
}

/** Returns the members that were restarted. */
async function expectOneAtATime(work: () => Promise<unknown>): Promise<ReadonlySet<string>> {
  const start = Date.now();
  await work();
  await untilHealthy();
  const outages = await outagesSince(start);
  const overlaps = outages.filter((one) =>
    outages.some((other) => other.member !== one.member && other.from < one.to && one.from < other.to),
  );
  expect(overlaps).toEqual([]);
  return new Set(outages.map(({ member }) => member));
}

async function drainTwoAtOnce(): Promise<void> {
  const members = await Promise.all(ADDED.map(memberOn));
  // Otherwise a pod from one node can be scheduled on the other just as that drain lists its pods.
  await kubectl(['cordon', ...ADDED]);
  expect(await expectOneAtATime(() => Promise.all(ADDED.map((node) => drain(node))))).toEqual(
    new Set(members),
  );
}

async function kill(node: AddedNode): Promise<void> {
  await killNode(node);
  await writer.proceeds();
  await kubectl(['wait', `node/${node}`, '--for=condition=Ready=Unknown', '--timeout=5m']);
}

/** Waits for the warning about a crowded node, and pastes its remedy. */
async function spreadAsAdvised(): Promise<void> {
  const crowded = (await memberNodes()).sort()[1];
  const warning = new RegExp(`node ${crowded} has a majority .*; evict pod`);
  const warnings = (): Promise<string> =>
    belay.kubectl('get', 'mdb/orders', '-o=jsonpath={.status.warnings}');
  const described = (): Promise<string> => belay.cli('describe', 'mongodb', 'orders', '-n', belay.namespace);
  await until('the warning', async () => warning.test(await warnings()));
  await until('the same in belay describe', async () =>
    (await described()).includes(`node ${crowded} has a majority`),
  );
  const command = await advised(belay, 'orders', 'EvictPod');
  expect(await belay.kubectl('get', 'events', '--field-selector=reason=MajorityOnOneNode')).toContain(
    command,
  );
  await paste(command);
  await until(
    'one member on each node',
    async () => String((await memberNodes().catch(() => [])).sort()) === String(NODES),
  );
  await untilHealthy();
  expect(await warnings()).not.toContain('majority');
}

/** Writes must continue before anything is repaired. */
async function loseAndRegain(node: AddedNode): Promise<void> {
  const member = await memberOn(node);
  const claim = await claimOf(member);
  await kill(node);
  const command = await advised(belay, 'orders', 'TaintNode');
  expect(await belay.kubectl('get', 'mdb/orders', '-o=jsonpath={.status.remedies[0].command}')).toBe(command);
  await paste(command);
  await untilHealthy();
  expect(await claimOf(member)).toBe(claim);
  await belay.kubectl('rollout', 'status', 'statefulset/belay-server', '--timeout=5m');

  await startNode(node);
  await kubectl(['taint', 'node', node, `${OUT_OF_SERVICE}-`]);
  await spreadAsAdvised();
}

async function expectNoLoss(): Promise<void> {
  const report = await writer.stop();
  expect(report.acknowledged).toBeGreaterThan(0);
  expect(report.lost).toBe(0);
}

describe.skipIf(!ownCluster())('three nodes', { timeout: 1_200_000 }, () => {
  beforeAll(() => Promise.all(ADDED.map(startNode)));
  afterAll(async () => {
    if (process.env['BELAY_TEST_KEEP']) return;
    await Promise.all(ADDED.map(killNode));
    await kubectl(['delete', 'node', ...ADDED, '--ignore-not-found']);
  });

  describe('with network volumes', () => {
    installFor('standard');

    test('the members are on different nodes', async () => {
      expect((await memberNodes()).sort()).toEqual(NODES);
    });

    test('a drain leaves a majority on one node, and the advised eviction spreads it', async () => {
      await drain('n1', untilHealthy);
      await spreadAsAdvised();
    });

    test("the control plane's node dies without an outage, and the first remedy moves its pods", async () =>
      loseAndRegain((await nodeOf(SERVER)) as AddedNode));

    test('no acknowledged write was lost', expectNoLoss);
  });

  describe('with local volumes', () => {
    installFor('local');

    test(
      'two drains at once stop one member at a time, although the control plane cannot move',
      drainTwoAtOnce,
    );

    test("the command in the status replaces a dead node's member", async () => {
      const serverNode = await nodeOf(SERVER);
      const node = serverNode === 'n2' ? 'n3' : 'n2';
      const member = await memberOn(node);
      const claim = await claimOf(member);
      await kill(node);
      // The next test kills the control plane's node, which must not get a majority.
      await kubectl(['cordon', serverNode]);
      await follow(belay, 'orders', 'ReplaceMember', member);
      await untilHealthy();
      await kubectl(['uncordon', serverNode]);
      expect(await claimOf(member)).not.toBe(claim);
      expect(await nodeOf(member)).not.toBe(node);

      await startNode(node);
      await untilHealthy();
    });

    test("the commands in the status bring back a dead node's control plane", async () => {
      const node = (await nodeOf(SERVER)) as AddedNode;
      const nodes = await memberNodes();
      const lost = MEMBERS.filter((_, index) => nodes[index] === node);
      await kill(node);
      await until('a Warning that names the pod and the node', async () =>
        (
          await belay.kubectl('get', 'events', '--field-selector=reason=ControlPlaneNodeUnreachable')
        ).includes(`${SERVER} is on node ${node}`),
      );
      await paste(await advised(belay, 'orders', 'TaintNode'));
      await paste(await advised(belay, 'orders', 'DeletePod'));
      for (const member of lost) await follow(belay, 'orders', 'ReplaceMember', member);
      await untilHealthy();

      await startNode(node);
      await kubectl(['taint', 'node', node, `${OUT_OF_SERVICE}-`]);
      await untilHealthy();
    });

    test('no acknowledged write was lost', expectNoLoss);
  });
});
