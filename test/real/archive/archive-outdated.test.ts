/** The volume of a member goes back in time, while its control plane does not. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import { globSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { WITHHELD_FILE } from '../../../src/agent/core/layout.ts';
import { s3Files } from '../../../src/backup/storage/s3.ts';
import { SECOND } from '../../../src/base/units.ts';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { nextDirectory } from '../../../src/protocol/backupDirectory.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { SiteWriter } from '../../support/failover/writer.ts';
import { dataDirectoryOf, killChild, killHost } from '../../support/hosts.ts';
import { contents, insert, ONE_MEMBER, restore } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION, SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

let s3: TestS3;
let stack: Stack;
let db: Database;
let backups: Backups;

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  await applyS3Storage(stack, s3, 's3', ENCRYPTION);
  const spec = { ...ONE_MEMBER, maintenance: { interruption: 'Allowed' }, ...windowPolicy('s3') };
  db = await Database.create(stack, 'shop', spec);
  backups = new Backups(db);
});
afterAll(() => stack?.stop().then(() => s3?.close()));

async function insertAndArchive(id: number): Promise<void> {
  await insert(db, 'shop.orders', [id]);
  const now = Date.now();
  await backups.untilSummary(({ archive }) => Date.parse(archive?.savedUntil ?? '') > now);
}

/** Kills the host, changes the member's data directory, and starts the host again. */
async function restartHost(change: (directory: string) => unknown): Promise<void> {
  const directory = dataDirectoryOf(stack.mongods()[0]!);
  await killHost(stack, 'local');
  await change(directory);
  await stack.startAgent('local');
}

/** Leaves the traces of a recovery by another installation that begins now. */
async function recoverElsewhere(): Promise<string> {
  await nextSecond();
  const directory = nextDirectory('default/shop-0123abcd', Date.now(), 'continued');
  await s3Files(s3.storage(), AbortSignal.timeout(60_000)).write(`${directory}/oplog/shop/key-1.age`, 'key');
  return directory;
}

const restoreCommandOf = ({ remedies = [] }: MongoDBStatus): string | undefined =>
  remedies.find(({ command }) => command?.includes('restore create'))?.command;

test('a restore to an earlier time, its undo, a trial recovery and a crash raise no alarm', async () => {
  const base = await nextBackup(db);
  const { prefix } = await backups.finished(base);
  await insertAndArchive(1);
  await restore(db, 'rewind', { backup: base });
  await insertAndArchive(2);
  await restore(db, 'forward', { undo: 'rewind' });
  await recoverElsewhere();
  await insertAndArchive(3);
  await restartHost((directory) => execFileSync('cp', ['-a', directory, `${stack.dir}/copy`]));
  // A snapshot waits for the comparison, after which missing data would have moved it to another directory.
  expect(await backups.take('later', SNAPSHOT)).toMatchObject({ prefix });
});

function putBack(directory: string): void {
  rmSync(directory, { recursive: true });
  execFileSync('cp', ['-a', `${stack.dir}/copy`, directory]);
}

/** Under a writer, the member must stop after it has started, and stay stopped. */
async function expectStop(writer: SiteWriter, startedAt: number): Promise<void> {
  const isWithheld = (): boolean =>
    globSync(`${stack.agentDir('local')}/volumes/**/${WITHHELD_FILE}`).length > 0;
  await stack.until(isWithheld, 'the agent to withhold the data');
  const knownAt = Date.now();
  await stack.until(() => stack.mongods().length === 0, 'the member to stop');
  await sleep(5 * SECOND);
  expect([writer.firstAfter(knownAt + SECOND), stack.mongods()]).toEqual([undefined, []]);
  console.info(
    `${writer.acknowledged.filter((each) => each.acknowledgedAt > startedAt).length} writes were acknowledged first`,
  );
}

test('an older data directory stops without a control plane, and the remedy restores every archived write', async () => {
  await insertAndArchive(4);
  const writer = await SiteWriter.start(db, 'local', ['local']);
  onTestFinished(() => writer.stop());
  await insertAndArchive(5);
  const directory = dataDirectoryOf(stack.mongods()[0]!);
  await killChild(stack.server.process);
  await killHost(stack, 'local');
  putBack(directory);
  const startedAt = Date.now();
  stack.restartAgent('local');
  await expectStop(writer, startedAt);
  await writer.stop();

  stack.server = await stack.startServer('server');
  const status = await backups.untilDatabase((each) => restoreCommandOf(each) !== undefined);
  console.info(await stack.run('describe', 'mongodb', 'shop'));
  expect(status.conditions).toContainEqual(
    expect.objectContaining({ type: 'DataMissing', status: 'True', reason: 'StartedOutdated' }),
  );
  expect(stack.mongods()).toEqual([]);

  await stack.run(...(restoreCommandOf(status) ?? '').split(' ').slice(1), '--yes');
  await backups.untilDatabase(({ conditions }) => conditions.every(({ type }) => type !== 'DataMissing'));
  expect(await contents(db)).toMatchObject({ 'shop.orders': [1, 3, 4, 5] });
});

test('after a recovery that began while the member was down, it stops until the loss is accepted', async () => {
  let directory = '';
  await insertAndArchive(6);
  const writer = await SiteWriter.start(db, 'again', ['local']);
  onTestFinished(() => writer.stop());
  await restartHost(async () => {
    directory = await recoverElsewhere();
  });
  const { problems = [] } = await backups.untilProblem('StartedOutdated');
  expect(problems.find(({ code }) => code === 'StartedOutdated')?.message).toContain(directory);
  await stack.until(() => stack.mongods().length === 0, 'the member to stop');

  await stack.run('accept-data-loss', 'shop');
  await db.ready();
  const acceptedAt = Date.now();
  await stack.until(() => writer.firstAfter(acceptedAt) !== undefined, 'the running writer to write');
  await insertAndArchive(7);
  expect(await contents(db)).toMatchObject({ 'shop.orders': [1, 3, 4, 5, 6, 7] });
});
