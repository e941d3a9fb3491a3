// @module-tag backup
/**
 * Upgrades an installation of Belay 0.7.0 that uses each default which 0.8.0 changed, by the steps of the changelog. It also has
 * what 0.7.0 added to the stored data: a continuation, an undo copy, a damage mark, and the S3 keys in each database.
 * The tests run in order.
 */
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import * as suspects from '../../../src/backup/snapshots/suspects.ts';
import { withStorage } from '../../../src/backup/storage/open.ts';
import { problemInfo } from '../../../src/model/kinds/problemTable.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { applyKeys, applyS3Storage, Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { collectionsWith } from '../../support/exposedKeys.ts';
import { CONTROL, createNetwork, isolated } from '../../support/namespaces.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { installRelease, releasedModule } from '../../support/release.ts';
import { contents, insert, ONE_MEMBER, restore, timeBetweenMarks } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

/** The host's second address, which its agent does not declare. */
const PUBLIC_ADDRESS = '198.51.100.1';
const NIGHTLY = { name: 'nightly', cron: '0 2 1 1 *' };

let stack: Stack;
let s3: TestS3;
/** Nothing backs up `idle`, `dumps` has PBM by default, and `window` has a recovery window. */
let idle: Database;
let dumps: Database;
let window: Database;
let betweenMarks: string;

const belay = (command: string) => stack.run(...command.split(' '));
const ordersOf = async (db: Database) => (await contents(db))['shop.orders'];
const withKeys = (db: Database) => collectionsWith(db, [s3.secretAccessKey], false);
const listeners = () => execFileSync('ss', ['-Hltnp'], { encoding: 'utf8' }).split('\n');
const listensEverywhere = () => listeners().some((line) => /(0\.0\.0\.0|\*):\d+ .*"mongod"/.test(line));

async function unsafeSettings(db: Database) {
  const { problems = [] } = await db.status();
  return problems.filter(({ code }) => problemInfo(code)?.alert === 'UnsafeSetting');
}
const untilUnsafe = (db: Database, codes: readonly string[]) =>
  expect
    .poll(async () => (await unsafeSettings(db)).map(({ code }) => code).sort(), { timeout: 120_000 })
    .toEqual(codes);

/** Runs the command of the problem's first remedy, as a shell would split it. */
async function correct(db: Database, code: string) {
  const command = (await unsafeSettings(db)).find((problem) => problem.code === code)?.remedies[0]?.command;
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' });
  await stack.run(...words.trim().split('\n').slice(1));
  await db.ready();
}

isolated('an installation of 0.7.0 with the old defaults is upgraded', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    execFileSync('ip', ['address', 'add', `${PUBLIC_ADDRESS}/24`, 'dev', 'br0']);
    const executable = await installRelease('0.7.0');
    [stack, s3] = await Promise.all([
      Stack.start({ executable, agents: [], env: await pbmEnvironment() }),
      startS3(),
    ]);
    await stack.startAgent('local', { address: CONTROL });
    await applyPassword(stack);
    await applyS3Storage(stack, s3, 'bucket', ENCRYPTION);
    await applyS3Storage(stack, s3, 'second', { prefix: 'second' });
    const storage = 'bucket';
    let gone: Database;
    [idle, dumps, window, gone] = await Promise.all([
      Database.create(stack, 'idle', { ...ONE_MEMBER, backup: { storage } }),
      Database.create(stack, 'dumps', {
        ...ONE_MEMBER,
        backup: { storage, schedules: [NIGHTLY], pitr: { enabled: true, oplogSpan: '3s' } },
      }),
      Database.create(stack, 'window', {
        ...ONE_MEMBER,
        maintenance: { interruption: 'Allowed' },
        backup: { storage, recoveryWindow: '14d', archiveInterval: '1s' },
      }),
      Database.create(stack, 'gone', { ...ONE_MEMBER, backup: { storage } }),
    ]);
    await Promise.all(
      [idle, dumps, window, gone].map(async (db) => {
        await insert(db, 'shop.orders', [1]);
        await belay(`backup create ${db.name} --name ${db.name}-old`);
      }),
    );
    const rewind = async () => {
      await belay('restore create window --backup window-old --yes');
      await insert(window, 'shop.orders', [2]);
      await belay(
        'restore create window --backup window-old --collection shop.orders --replace --name swap --yes',
      );
    };
    [betweenMarks] = await Promise.all([
      timeBetweenMarks(dumps, 'dumps-old'),
      belay('delete mongodb gone --keep-backups --yes'),
      rewind(),
    ]);
  });
  afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

  test('the upgrade restarts no member, loses no write, removes the keys, and reports each unsafe setting', () =>
    dumps.underWrites(async () => {
      const pids = stack.mongods();
      expect(listensEverywhere()).toBe(true);
      const saving = new Backups(dumps);
      await saving.take('copy', { storage: 'second' });
      const { restorable } = await saving.untilSummary((summary) => summary.restorable.length > 0);
      expect(await withKeys(dumps)).toEqual(['pbmBackups', 'pbmCmd', 'pbmConfig']);
      await stack.upgrade();
      const receiver = await addReceiver(stack);
      await untilUnsafe(idle, ['BackupsOffByOldDefault', 'ListensOnAllAddresses', 'StorageKeysExposed']);
      // The keys of both storages are exposed.
      await untilUnsafe(dumps, [
        'ListensOnAllAddresses',
        'StorageKeysExposed',
        'StorageKeysExposed',
        'UnencryptedByOldDefault',
      ]);
      await untilUnsafe(window, ['ListensOnAllAddresses']);
      await expect
        .poll(() => alertsOf(receiver, 'UnsafeSetting').join(), { timeout: 60_000 })
        .toContain('nothing backs up idle');
      await stack.until(async () => (await new Backups(idle).agents()).length === 0, 'no pbm-agent');
      for (const db of [idle, dumps])
        await expect.poll(() => withKeys(db), { timeout: stack.patience }).toEqual([]);
      const now = await nextSecond();
      const later = await saving.untilSummary((summary) => summary.restorable.some(({ to }) => to > now));
      expect(later.restorable.map(({ from }) => from)).toEqual([restorable[0]?.from]);
      for (const db of [idle, dumps, window]) await db.ready();
      expect(stack.mongods()).toEqual(pids);
    }));

  test('every backup of 0.7.0 restores', async () => {
    await Promise.all([
      (async () => {
        await insert(idle, 'shop.orders', [9]);
        await restore(idle, 'idle-back', { backup: 'idle-old' });
        await belay('restore clone gone gone-again --members 1');
      })(),
      restore(dumps, 'dumps-back', { backup: 'dumps-old', pointInTime: betweenMarks }),
      belay('restore undo swap --yes'),
    ]);
    const again = new Database(stack, 'gone-again', {});
    expect(await Promise.all([idle, again, window].map(ordersOf))).toEqual([[1], [1], [1, 2]]);
    expect(await contents(dumps)).toEqual({ 'shop.orders': [1], 'shop.marks': [1] });
    expect(await collectionsWith(idle, [s3.secretAccessKey])).toEqual([]);
    await belay('delete mongodb gone-again --yes');
  });

  test('a damage mark of 0.7.0 still names its file', async () => {
    const released = await releasedModule<typeof suspects>('0.7.0', 'src/backup/snapshots/suspects.ts');
    const key = suspects.repositoryKey('data', 'a'.repeat(64));
    await withStorage(s3.storage('marks'), AbortSignal.timeout(60_000), async (files) => {
      await files.write(key, 'not the content of that hash');
      await released.examine(files, key);
      expect(await suspects.listSuspects(files)).toMatchObject([{ key, isSalvaged: false }]);
    });
  });

  test('one command corrects each setting, and the old backups stay', async () => {
    await correct(idle, 'BackupsOffByOldDefault');
    await dumps.underWrites(async () => {
      await correct(dumps, 'UnencryptedByOldDefault');
      await Promise.all([idle, dumps, window].map((db) => correct(db, 'ListensOnAllAddresses')));
    });
    for (const name of ['bucket', 'second'])
      await applyKeys(stack, name, s3.spareKeys.accessKeyId, s3.spareKeys.secretAccessKey);
    for (const db of [idle, dumps, window]) {
      await untilUnsafe(db, []);
      const now = Date.parse(await nextSecond());
      await new Backups(db).untilArchived(({ restorable }) =>
        restorable.some(({ to }) => Date.parse(to) > now),
      );
      expect(await collectionsWith(db, [s3.spareKeys.secretAccessKey])).toEqual([]);
      expect((await stack.object('backups', `${db.name}-old`))?.status).toMatchObject({ state: 'Succeeded' });
    }
    expect(listensEverywhere()).toBe(false);
    await new Backups(dumps).delete('copy');
  });
});
