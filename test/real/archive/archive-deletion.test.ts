/** The suspension, deletion and return of a database with a recovery window. PBM cannot be installed. */

import { once } from 'node:events';
import { globSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { timeLimit } from '../../../src/driver/command.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { archivedWrites, startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let base: string;

const files = (directory = `${stack.dir}/backups/default`): readonly string[] =>
  globSync(`${directory}/**`, { withFileTypes: true }).flatMap((entry) => (entry.isFile() ? entry.name : []));
const writeAsApplication = (_id: number): Promise<unknown> =>
  db.withClient((client) => client.db('shop').collection<{ _id: number }>('marks').insertOne({ _id }));

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    // Only a last upload archives the writes of these tests.
    ...windowPolicy('disk', { archiveInterval: '10m' }),
  });
  backups = new Backups(db);
  base = await nextBackup(db);
});
afterAll(() => stack?.stop());

test('the stop of the only member archives every write that was acknowledged with w: 1', async () => {
  const path = (await backups.finished(base)).destination ?? '';
  const acknowledged: string[] = [];
  await insert(db, 'shop.marks', [1]);
  const written = Date.now();
  await db.withClient(async (client) => {
    const writes = client.db('live').collection<{ _id: string }>('writes', { writeConcern: { w: 1 } });
    const write = async (): Promise<void> => {
      for (let n = 0; ; n++, await sleep(5)) {
        await writes.insertOne({ _id: `${n}` }, timeLimit(5_000));
        acknowledged.push(`${n}`);
      }
    };
    await Promise.all([stack.run('suspend', 'shop'), expect(write()).rejects.toThrow()]);
    const archived = await archivedWrites({ type: 'filesystem', path }, 'shop');
    expect(acknowledged).not.toEqual([]);
    expect(archived).toEqual(expect.arrayContaining(acknowledged));
    expect(Date.parse((await backups.finished(base)).restorableUntil ?? '')).toBeGreaterThan(written);
    await stack.run('resume', 'shop');
    await writes.drop();
  });
  await backups.condition('Configured');
  expect((await backups.finished(base)).rangeEndReason).toBeUndefined();
});

test('the agent archives the last writes and stops the member only if the machine is shutting down', async () => {
  const path = (await backups.finished(base)).destination ?? '';
  const stopAgent = async (...signals: readonly NodeJS.Signals[]): Promise<void> => {
    const agent = stack.agents.get('local')!;
    for (const signal of signals) agent.kill(signal);
    await once(agent, 'exit');
  };
  const pids = stack.mongods();
  await stopAgent('SIGTERM');
  expect(stack.mongods()).toEqual(pids);
  await stack.startAgent('local');
  await backups.condition('Configured');
  const writer = await MajorityWriter.start(await stack.connect('shop', 'shop-app'), 20);
  await stopAgent('SIGUSR2', 'SIGTERM');
  await writer.close();
  expect(stack.mongods()).toEqual([]);
  const archived = await archivedWrites({ type: 'filesystem', path }, 'shop');
  expect(archived).toEqual(expect.arrayContaining([...writer.acknowledged]));
  await stack.startAgent('local');
  await db.ready();
  await backups.condition('Configured');
});

test.for([
  ['just before the shutdown', false],
  ['until the agent has lost its connection', true],
] as const)('the last write of a member that stalls %s is archived', async ([_id, isNoticed]) => {
  const path = (await backups.finished(base)).destination ?? '';
  const agent = stack.agents.get('local')!;
  const pid = stack.mongods()[0]!;
  await db.withClient((client) => client.db('live').collection<{ _id: string }>('writes').insertOne({ _id }));
  process.kill(pid, 'SIGSTOP');
  if (isNoticed) await backups.untilDatabase(({ phase }) => phase !== 'Ready');
  // A busy agent often sees the signals in this order.
  agent.kill('SIGTERM');
  await sleep(5);
  agent.kill('SIGUSR2');
  await Promise.all([once(agent, 'exit'), sleep(9_000).then(() => process.kill(pid, 'SIGCONT'))]);
  expect.soft(await archivedWrites({ type: 'filesystem', path }, 'shop')).toContain(_id);
  await stack.startAgent('local');
  await db.ready();
  await backups.condition('Configured');
  await db.withClient((client) => client.db('live').dropCollection('writes'));
});

test('the command that a deletion prints brings back the spec, the users and the last write', async () => {
  const { spec } = (await stack.object('mongodb', 'shop'))!;
  const file = `${stack.dir}/shop.yaml`;
  const documents = [documentOf('BackupStorage', 'disk', {}), db.document(), documentOf('Backup', base, {})];
  writeFileSync(file, documents.map((document) => JSON.stringify(document)).join('\n---\n'));
  await writeAsApplication(2);
  const writer = await MajorityWriter.start(await stack.connect('shop', 'shop-app'), 20);
  const { code, err } = await stack.belay(['delete', '-f', file, '--yes']);
  const closing = writer.close();
  expect([code, err]).toEqual([0, expect.stringContaining('to bring it back')]);
  await stack.run(...(/to bring it back: belay (.*)/.exec(err)?.[1] ?? '').split(' '));
  expect((await stack.object('mongodb', 'shop'))?.spec).toEqual({
    ...(spec as object),
    dataSource: expect.anything(),
  });
  await stack.run('wait', 'mongodbusers', 'shop-app', '--for', 'Ready');
  await writeAsApplication(3);
  await closing;
  expect(await contents(db)).toEqual({
    'shop.marks': [1, 2, 3],
    'live.writes': expect.arrayContaining([...writer.acknowledged]),
  });
});

test('--delete-backups spares the backups of the earlier database, which have their own command', async () => {
  const { destination } = await backups.finished(base);
  const earlier = files(destination);
  await backups.condition('Configured');
  await stack.run('delete', 'mongodb', 'shop', '--delete-backups', '--yes');
  expect(files().toSorted()).toEqual(earlier.toSorted());
  await stack.run('backup', 'delete', '--of-deleted', 'shop', '--yes');
  expect(files()).toEqual([]);
});
