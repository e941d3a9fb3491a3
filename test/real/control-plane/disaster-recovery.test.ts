// @module-tag nightly
/** Causes each symptom of the disaster-recovery page, and runs the commands of its section. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Collection, MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { listFiles } from '../../../src/backup/storage/files.ts';
import { s3Files } from '../../../src/backup/storage/s3.ts';
import { MINUTE } from '../../../src/base/units.ts';
import { countWrites, expectWorkingAgain, expectWrite } from '../../support/application.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { killHost, processesOn, startHost, storedOn } from '../../support/hosts.ts';
import { commandsOf, missingLines } from '../../support/markdown.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { DISASTER_RECOVERY, expectCommandsToRun, installation, read } from '../../support/pages.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION, PASSWORD } from '../../support/snapshots.ts';
import { kill, Stack } from '../../support/stack.ts';

const REPAIR = /^belay (restart|resync|force-reconfig|host lost|restore create)/;

const [MISTAKE = '', UNDO = '', ...REPAIRS] = read(DISASTER_RECOVERY)
  .split(/^## /m)
  .filter((section) => commandsOf(section).length > 0);

test('deleted documents return without losing later writes, and a rewind can be undone', async () => {
  const stack = await startWithoutPbm();
  onTestFinished(() => stack.stop());
  const orders = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  await new Backups(orders).finished(await nextBackup(orders));
  await orders.withClient(async (client) => {
    const collection = client.db('shop').collection('orders');
    await collection.insertMany(Array.from({ length: 1000 }, (_, n) => ({ n })));
    await nextSecond().then(nextSecond);
    await collection.deleteMany({ n: { $lt: 500 } });
    await collection.insertOne({ n: 1000 });
  });
  const count = (name: string): Promise<number> =>
    orders.withClient((client) => client.db('shop').collection(name).countDocuments());

  const application = await stack.connect('orders', 'orders-app');
  onTestFinished(() => application.close());

  // One call, because the rewind uses the time that the search has printed.
  await expectCommandsToRun(stack, stack.dir, DISASTER_RECOVERY, commandsOf(MISTAKE));
  await expectWorkingAgain(application, () => orders.status());
  expect(await count('orders')).toBe(1000);

  await expectCommandsToRun(stack, stack.dir, DISASTER_RECOVERY, commandsOf(UNDO));
  await expectWorkingAgain(application, () => orders.status());
  expect([await count('orders'), await count('orders_before')]).toEqual([501, 1000]);
});

test('every other command of the page repairs its symptom, and is what the status advises', {
  timeout: 20 * MINUTE,
}, async () => {
  const stack = await Stack.start({ agents: [], env: await pbmEnvironment() });
  onTestFinished(() => stack.stop());
  await Promise.all(['db1', 'db2', 'db3', 'db4'].map((host) => startHost(stack, host)));
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: join(stack.dir, 'backups') }),
  );
  const orders = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB_7,
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  const withWrites = <T>(work: (writes: Collection) => Promise<T>): Promise<T> =>
    orders.withClient((client) => work(client.db('live').collection('writes', { writeConcern: { w: 3 } })));
  const write = (value: string) => withWrites((writes) => writes.insertOne({ value }));
  const application = await stack.connect('orders', 'orders-app');
  onTestFinished(() => application.close());
  const backups = new Backups(orders);
  const expectData = async (...values: string[]): Promise<void> => {
    await orders.ready();
    await expectWrite(application);
    expect((await withWrites((writes) => writes.distinct('value'))).sort()).toEqual(values);
  };
  const signal = (host: string, name: NodeJS.Signals): void => {
    for (const pid of processesOn(stack, host)) kill(pid, name);
  };
  const wipe = (host: string): void => {
    signal(host, 'SIGSTOP');
    for (const volume of storedOn(stack, host, 'volumes'))
      rmSync(join(stack.agentDir(host), 'volumes', volume), { recursive: true });
    signal(host, 'SIGKILL');
  };
  const advised = async () =>
    (await orders.status()).remedies?.map(({ command }) => command?.replace(' -n default', '')) ?? [];

  const sections = [...REPAIRS];
  const follow = async (heading: string): Promise<void> => {
    const section = sections.shift() ?? '';
    expect(section.split('\n')[0]).toBe(heading);
    for (const { text, output } of commandsOf(section)) {
      if (REPAIR.test(text))
        await expect
          .poll(advised, { timeout: 2 * MINUTE, interval: 500 })
          .toContain(text.replace(' --yes', ''));
      expect(missingLines(output, await stack.run(...text.split(' ').slice(1))), text).toEqual([]);
    }
  };

  await write('backed up');
  await backups.take('nightly');
  await write('later');

  signal('db2', 'SIGSTOP');
  await follow('A member does not respond');
  await expectData('backed up', 'later');

  wipe('db3');
  await follow('A member has lost its data');
  await expectData('backed up', 'later');

  for (const host of ['db1', 'db2', 'db3']) wipe(host);
  await follow('No member has the data');
  await expectData('backed up');

  await write('last');
  await killHost(stack, 'db3');
  await follow('A host is gone');
  await expectData('backed up', 'last');

  await Promise.all([killHost(stack, 'db1'), killHost(stack, 'db2')]);
  await follow('Most members are gone');
  await expectData('backed up', 'last');
  await backups.take('afterwards');

  await killHost(stack, 'db4');
  await follow('A deletion does not finish');
  expect(await stack.object('mongodb', 'orders')).toBeNull();
  expect(await stack.object('backups', 'nightly')).not.toBeNull();
  expect(sections).toEqual([]);
});

/** Writes a file with the BackupStorage `bucket` and its Secrets, and runs the recovery with it. */
function recoverFrom(
  stack: Stack,
  { bucket, endpointUrl, caPem: caBundle, accessKeyId, secretAccessKey }: TestS3,
  password: string,
  ...options: readonly string[]
): ReturnType<Stack['belay']> {
  const secret = (name: string, stringData: object) => ({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name },
    stringData,
  });
  const spec = {
    type: 'S3',
    bucket,
    endpointUrl,
    caBundle,
    credentialsSecretRef: { name: 'keys' },
    ...ENCRYPTION,
  };
  const documents = [
    secret('keys', { accessKeyId, secretAccessKey }),
    secret('snapshot-password', { password }),
    documentOf('BackupStorage', 'bucket', spec),
  ];
  const file = join(stack.dir, 'storage.yaml');
  writeFileSync(file, documents.map((document) => JSON.stringify(document)).join('\n---\n'));
  return stack.belay(['restore', 'recover', 'orders', '-f', file, ...options]);
}

test('a lost installation returns from its bucket, after a trial with read-only keys, and again without its record', {
  timeout: 20 * MINUTE,
}, async () => {
  const s3 = await startS3();
  onTestFinished(() => s3.close());
  const files = s3Files(s3.storage(), new AbortController().signal);
  const records = async () =>
    (await listFiles(files, '')).filter(({ key }) => key.endsWith('database.json.age'));
  let stack = await installation('recoveryWindow:');
  const status = () => stack.status('orders');
  const loseInstallation = async (): Promise<void> => {
    await stack.stop();
    stack = await installation('recoveryWindow:');
  };
  await applyPassword(stack);
  await applyS3Storage(stack, s3, 's3', ENCRYPTION);
  const orders = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    replicaSetName: 'rs0',
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy('s3'),
  });
  const backup = await nextBackup(orders);
  await new Backups(orders).finished(backup);
  await stack.until(async () => (await records()).length > 0, 'the record');

  // The snapshot has the earlier password, and the storage hangs during the change.
  const earlier = await records();
  s3.freeze(true);
  await stack.run('reset-password', 'orders-app').finally(() => s3.freeze(false));
  await expect.poll(records, { timeout: MINUTE }).not.toEqual(earlier);
  const application = await stack.connect('orders', 'orders-app');
  onTestFinished(() => application.close());
  await expectWorkingAgain(application, status);
  const { spec } = (await stack.object('mongodb', 'orders'))!;
  const { connectionString } = await status();

  await loseInstallation();
  const before = await listFiles(files, '');
  const readOnly = { ...s3, ...s3.readOnlyKeys };
  const mistyped = await recoverFrom(stack, readOnly, 'another password', '--trial');
  expect(mistyped.err).toContain('the password of the BackupStorage does not open');
  const trial = await recoverFrom(stack, readOnly, PASSWORD, '--trial');
  expect(trial.out, trial.err).toContain(
    `change the connection string from ${connectionString} to ${(await status()).connectionString}`,
  );
  const tester = await stack.connect('orders', 'orders-app');
  expect(await countWrites(tester)).toBe(1);
  await expectWrite(tester).finally(() => tester.close());
  await stack.untilPhase('bucket', 'Ready', 'default', 'backupstorages');
  await stack.run('delete', 'mongodb', 'orders', '--yes');
  expect(await listFiles(files, '')).toEqual(before);

  await loseInstallation();
  const recovery = await recoverFrom(stack, s3, PASSWORD);
  expect(recovery.out, recovery.err).toContain('Applications need no change');
  await expectWorkingAgain(application, status);
  expect(await countWrites(application)).toBe(2);
  expect((await stack.object('mongodb', 'orders'))?.spec).toMatchObject({
    ...(spec as object),
    ...windowPolicy('bucket'),
  });
  expect(await stack.object('backups', backup)).not.toBeNull();
  expect((await status()).problems?.map(({ code }) => code)).not.toContain('RestartApplications');
  const login = new URL(await stack.run('connect', 'orders', '--user', 'orders-app', '--print'));

  // Like the backups of an earlier release, in a bucket that now has two directories of the database.
  await stack.until(async () => (await records()).length === 2, 'the record of the recovered database');
  await loseInstallation();
  for (const { key } of await records()) await files.remove(key);
  const bare = await recoverFrom(stack, s3, PASSWORD, '--members', '1');
  expect(bare.err).toContain('the backups have no record');
  expect(bare.out, bare.err).toContain('trust the CA');
  login.host = new URL(/set the connection string to (\S+)/.exec(bare.out)?.[1] ?? '').host;
  const ca = await stack.run('connect', 'orders', '-o', 'jsonpath={.caPem}');
  const changed = new MongoClient(login.href.replace(/&tlsCAFile=[^&]*/, ''), { ca });
  onTestFinished(() => changed.close());
  await expectWorkingAgain(changed, status);
  expect(await countWrites(changed)).toBe(3);
});
