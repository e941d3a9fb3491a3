// @module-tag control-plane
/** Recovers the control plane with the manual's commands, under a majority writer. Each test builds on the previous ones. */
import { randomBytes } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { Installation, mongodb, SHORT_GRACE, SMALL } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { clusterCommands, Shell } from '../support/kubernetes/manual.ts';

const id = randomBytes(2).toString('hex');
const belay = new Installation(`plane-${id}`);
const team = new Installation(`team-${id}`);
const shell = new Shell(belay.namespace);
const VALUES = { ...SHORT_GRACE, watchNamespaces: [team.namespace], projectNamespaces: [team.namespace] };
let client: MongoClient;
let writer: MajorityWriter;
let processes: readonly unknown[];
let failed = false;

beforeAll(async () => {
  await kubectl(['create', 'namespace', team.namespace]);
  await belay.upgrade(SMALL, VALUES);
  await team.apply(mongodb('orders'));
  await team.phase('mdb/orders', 'Running');
  client = await team.connect(await team.addUser('orders'));
  writer = await MajorityWriter.start(client, 200);
});
beforeEach(({ skip, onTestFailed }) => {
  skip(failed, 'an earlier step failed');
  onTestFailed(async () => {
    failed = true;
    console.error(await belay.diagnostics(), await team.diagnostics());
  });
});
afterAll(async () => {
  await writer?.close();
  shell.remove();
  await belay.remove();
  await team.remove();
});

/** The database is in a namespace of its own. Commands that only read are repeated until they show the result. */
async function follow(heading: string, count = Infinity): Promise<void> {
  const commands = clusterCommands('docs/tasks/control-plane-backup.md', `Kubernetes: ${heading}`);
  for (const command of commands.slice(0, count)) {
    const text = command.text
      .replace('-n mongodb get events', `-n ${team.namespace} get events`)
      .replace('wait mongodb orders', `$& -n ${team.namespace}`);
    const check = () => shell.check({ ...command, text });
    if (text.includes(' get events '))
      await expect.poll(check, { timeout: 300_000, interval: 2_000 }).toBeUndefined();
    else await check();
  }
}

const reasonOf = async (database: string): Promise<string> =>
  team.kubectl('get', `mdb/${database}`, '-o', 'jsonpath={.status.conditions[0].reason}');

/** A new password takes the whole path from the operator to the members, and needs the database's own credentials. */
async function expectManaged(): Promise<void> {
  const password = randomBytes(8).toString('hex');
  await team.patch('secret/orders-app-password', { stringData: { password } });
  const secret = 'orders-orders-app-admin';
  await until('the new password', async () => (await team.secret(secret))['password'] === password);
  client = await team.connect(secret);
  await writer.use(client);
  await team.phase('mdb/orders', 'Running');
  expect(await team.processes('orders')).toEqual(processes);
}

test('the state is backed up, and the database changes afterwards', async () => {
  await follow('back up');
  // Agents then know a lease epoch that a new store would not have reached.
  await belay.kubectl('delete', 'pod', 'belay-server-0');
  await team.patch('mdb/orders', {
    spec: { additionalMongodConfig: { operationProfiling: { slowOpThresholdMs: 321 } } },
  });
  await team.phase('mdb/orders', 'Running');
  processes = await team.processes('orders');
  expect(JSON.stringify(processes).match(/\/comm/g)).toHaveLength(3);
});

test('without a state backup, a lost volume is replaced and the database is managed again', async () => {
  await follow('replace the volume');
  await expectManaged();
});

test('an old state backup is restored, and the database resumes with its current spec and passwords', async () => {
  await belay.cli('rotate', 'users', 'orders', '-n', team.namespace);
  // Reconciles the resource, which updates the record.
  const version = async () => (await team.secret('orders-recovery-record'))['version'];
  const before = await version();
  await team.kubectl('annotate', 'mdb/orders', 'example.com/rotated=true');
  await until('a new record', async () => (await version()) !== before);
  await expect(
    shell.run(
      'kubectl -n mongodb exec -i belay-server-0 -- belay state restore - --data /data/server --replace < state.db',
    ),
  ).rejects.toThrow('server.restoreMode');
  await follow('restore a state backup');
  await expectManaged();
  expect(await client.db('admin').command({ profile: -1 })).toMatchObject({ slowms: 321 });
});

test("the release's namespace is deleted, and a new installation with the master key takes over", async () => {
  await kubectl(['delete', 'namespace', belay.namespace, '--timeout=5m']);
  await follow('install again with the master key');
  await belay.upgrade(SMALL, VALUES);
  await expectManaged();
});

test('without a record or a backup, the status says what to do, and the data can be copied', async () => {
  await follow('back up');
  await belay.upgrade({ server: { restoreMode: true } });
  await team.kubectl('delete', 'secret/orders-recovery-record');
  await follow('replace the volume', 1);
  await belay.upgrade({ server: { restoreMode: false } });
  await until('ProjectLost', async () => (await reasonOf('orders')) === 'ProjectLost');
  expect((await team.get('mdb/orders')).status?.message).toMatch(
    /kubectl -n \S+ apply.*server.restoreMode=true/,
  );

  await team.apply(mongodb('copy', { members: 1 }));
  await team.phase('mdb/copy', 'Running');
  const copy = (await team.connect(await team.addUser('copy'))).db('live').collection('writes');
  const report = await writer.stop();
  expect(report.lost).toBe(0);
  const source = (await team.connect('orders-orders-app-admin')).db('live').collection('writes');
  await copy.insertMany(await source.find().toArray());
  expect(await copy.countDocuments()).toBeGreaterThanOrEqual(report.acknowledged);
  expect(await team.processes('orders')).toEqual(processes);
});

test('without a record, a state backup brings the database back, and a newer one is recovered from its record', async () => {
  await follow('restore a state backup');
  await expect
    .poll(() => belay.cli('get', 'mongodb', 'copy', '-n', team.namespace), {
      timeout: 300_000,
      interval: 3_000,
    })
    .toContain('Ready');
  await team.phase('mdb/orders', 'Running');
  expect(await team.processes('orders')).toEqual(processes);
});

test('a watched namespace is deleted', async () => {
  await kubectl(['delete', 'namespace', team.namespace, '--timeout=5m']);
  expect(await belay.cli('get', 'mongodb', '-A')).not.toContain('Ready');
});
