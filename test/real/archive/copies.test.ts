/** A database whose main storage is a bucket, with a copy in a directory under another password. The tests build on each other. */
import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { startCountingProxy } from '../../support/countingProxy.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

let s3: TestS3;
let stack: Stack;
let db: Database;
let backups: Backups;
let marks = 0;

/** Returns a time after a new document, once these storages can restore it. Another document follows that time. */
async function mark(...storages: readonly string[]): Promise<string> {
  await insert(db, 'shop.marks', [marks++]);
  const time = await nextSecond();
  await insert(db, 'shop.later', [marks]);
  await untilRestorable(time, ...storages);
  return time;
}

const untilRestorable = (time: string, ...storages: readonly string[]) =>
  backups.untilSummary(({ destinations = [] }) =>
    storages.every((name) =>
      destinations
        .find(({ storage }) => storage === name)
        ?.restorable.some(
          ({ from, to }) => Date.parse(from) < Date.parse(time) && Date.parse(time) <= Date.parse(to),
        ),
    ),
  );

/** Waits for the proofs of snapshots, and not of a restore's continuations. */
const untilProven = () =>
  backups.untilSummary(
    ({ destinations }) =>
      destinations?.every(
        ({ pitr, proof }) =>
          pitr === 'Running' && proof?.state === 'Proven' && !proof.backup?.includes('-restore-'),
      ) === true,
  );

async function expectRestored(): Promise<void> {
  const found = await contents(db);
  expect([found['shop.marks'], found['shop.later']?.includes(marks) ?? false]).toEqual([range(marks), false]);
}

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  await applyS3Storage(stack, s3, 'main', ENCRYPTION);
  await stack.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'offsite' },
    stringData: { password: 'the other password' },
  });
  const encryption = { passwordSecretKeyRef: { name: 'offsite' } };
  await stack.apply(
    documentOf('BackupStorage', 'offsite', { type: 'Filesystem', path: `${stack.dir}/offsite`, encryption }),
  );
  const spec = { ...ONE_MEMBER, version: MONGODB_7, maintenance: { interruption: 'Allowed' } };
  db = await Database.create(stack, 'shop', {
    ...spec,
    ...windowPolicy('main', { copies: [{ storage: 'offsite' }] }),
  });
  backups = new Backups(db);
  await untilProven();
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('the production check warns that the keys can destroy both, and no longer that there is one place', async () => {
  const { out } = await stack.belay(['doctor', '--production', '--allow-one-machine', '-o', 'json']);
  expect(JSON.parse(out).checks.find(({ id }: { id: string }) => id === 'backup-copies')).toMatchObject({
    result: 'warning',
    findings: [
      {
        message: expect.stringContaining(
          'on main, its keys could permanently delete a test file; on offsite',
        ),
      },
    ],
  });
});

test('another endpoint of the bucket is refused as a copy', async () => {
  const proxy = await startCountingProxy(s3);
  onTestFinished(proxy.close);
  await applyS3Storage(stack, s3, 'alias', { ...ENCRYPTION, endpointUrl: proxy.endpointUrl });
  await db.apply(
    windowPolicy('main', { copies: [{ storage: 'offsite' }, { storage: 'alias', recoveryWindow: '10s' }] }),
  );
  expect(await backups.condition('SameLocation')).toContain('the same place as BackupStorage main');
  await db.apply(windowPolicy('main', { copies: [{ storage: 'offsite' }] }));
  await backups.condition('Configured');
  expect(proxy.requests.filter(({ line }) => /^(PUT|DELETE) .*shop/.test(line))).toEqual([]);
});

test('while the main storage is down, the copy takes writes, snapshots and state backups, and restores', async () => {
  await s3.stop();
  const time = await mark('offsite');
  const { problems } = await backups.untilProblem('DestinationBehind');
  expect(problems?.filter(({ code }) => code === 'DestinationBehind')).toMatchObject([{ subject: 'main' }]);
  await backups.request('waiting');
  await backups.take('to-offsite', { storage: 'offsite' });
  const state = await stack.belay(['state', 'schedule', 'main', '--copy', 'offsite']);
  expect(state).toMatchObject({
    code: 1,
    err: expect.stringContaining('the last state backup to main failed'),
  });
  expect(globSync(`${stack.dir}/offsite/_control-plane/*`)).toHaveLength(1);
  await db.withClient((client) => client.db('shop').dropCollection('marks'), 'databaseAdmin');
  await untilRestorable(await nextSecond(), 'offsite');
  const found = JSON.parse(await stack.run('restore', 'find', 'shop', '--since', time, '-o', 'json'));
  expect(found.items).toMatchObject([
    { namespace: 'shop.marks', backup: expect.stringContaining('offsite') },
  ]);
  const whole = JSON.parse(await stack.run('restore', 'find', 'shop', '-o', 'json'));
  expect(whole.warnings).toContainEqual(expect.stringContaining('BackupStorage main is not searched'));
  await stack.run('restore', 'create', 'shop', '--time', time, '--previous-data', 'backup', '--yes');
  await expectRestored();
  await backups.untilSummary(({ pitr }) => pitr === 'Running');
  await mark('offsite');
});

test('the main storage returns, and catches up after a hang', async () => {
  await s3.start();
  await untilProven();
  s3.freeze(true);
  const time = await mark('offsite').finally(() => s3.freeze(false));
  await untilRestorable(time, 'main');
});

test("the copy's last snapshot cannot be deleted, although the main storage has one", async () => {
  await untilProven();
  const time = await mark('main', 'offsite');
  const { items } = JSON.parse(await stack.run('backup', 'list', '-o', 'json'));
  const refusals = [];
  for (const { metadata, status } of items) {
    if (status.storage !== 'offsite') continue;
    const { code, err } = await stack.belay(['backup', 'delete', metadata.name, '--yes']);
    if (code !== 0) refusals.push(err);
  }
  expect(refusals).toEqual([
    expect.stringContaining('continues from these files'),
    expect.stringContaining('to give up the undo'),
    expect.stringContaining('belay backup create shop --storage offsite'),
  ]);
  await stack.run('restore', 'create', 'shop', '--time', time, '--storage', 'offsite', '--yes');
  await expectRestored();
});
