// @module-tag console
/** A request loses nothing beyond its purpose unless the user names the loss. The tests build on each other. */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, version: MONGODB_7, maintenance: { interruption: 'Allowed' } };
const policy = (fields = {}) => windowPolicy('disk', { proof: { enabled: false }, ...fields });

let stack: Stack;
let db: Database;

const belay = (line: string, input?: string) => stack.belay(line.split(' '), input);
const run = (line: string): Promise<string> => stack.run(...line.split(' '));
const refusal = (kind: string) => ({ code: 4, err: expect.stringContaining(`--accept-loss ${kind}`) });

/** Root ignores the mode of a directory, but not its immutable flag. */
function setArchiveWritable(isWritable: boolean): void {
  const directories = globSync(`${stack.dir}/backups/default/*/oplog/**/`);
  const [program, change] =
    process.getuid?.() === 0 ? ['chattr', isWritable ? '-i' : '+i'] : ['chmod', isWritable ? 'u+w' : 'u-w'];
  expect(spawnSync(program, [change, ...directories]).status).toBe(0);
}

async function ordersInClone(name: string, options = ''): Promise<unknown> {
  await run(`restore clone shop ${name} --members 1${options}`);
  const client = await stack.connect(name, 'databaseAdmin');
  const count = await client.db('shop').collection('orders').countDocuments();
  await client.close();
  await run(`delete mongodb ${name} --yes`);
  return count;
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', { ...SPEC, ...policy() });
  await nextBackup(db);
  await insert(db, 'shop.orders', [0]);
  await new Backups(db).untilArchived();
});
afterAll(async () => {
  if (db) setArchiveWritable(true);
  await stack?.stop();
});

test('an older file ends neither the backups nor the protection from deletion', async () => {
  await run('patch mongodb shop -p {"spec":{"deletionProtection":true}}');
  const older = JSON.stringify(db.document({ backup: undefined }));
  expect(await belay('apply -f - --yes', older)).toMatchObject(refusal('protection'));
  await db.change({ ...policy(), deletionProtection: false });
  await new Backups(db).untilArchived();
});

test('while uploads fail, the latest data is neither cloned nor deleted without its last writes', async () => {
  setArchiveWritable(false);
  await insert(db, 'shop.orders', range(100).slice(1));
  await new Backups(db).condition('ArchiveBehind');
  expect(await belay('restore clone shop early --members 1 --no-wait')).toMatchObject(refusal('writes'));
  expect(await belay('restore create shop --yes --plan')).toMatchObject({
    out: expect.stringContaining('--accept-loss writes'),
  });
  expect(await ordersInClone('old', ' --accept-loss writes')).toBe(1);
  expect(await belay('delete mongodb shop --keep-backups --yes')).toMatchObject(refusal('writes'));
});

test('the console lists the same loss, and asks for its kind', async () => {
  const [browser, errors] = [await launchBrowser(), [] as string[]];
  onTestFinished(() => browser.close());
  const page = await openDatabase(browser, stack.server, 'shop', errors);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const acceptance = page.getByLabel('Accept the loss of writes');
  await button('Actions ▾').click();
  await page.getByRole('menuitem', { name: 'Delete…' }).click();
  await page.getByText(/^The writes to shop after/).waitFor();
  await page.getByLabel('Type shop to confirm').fill('shop');
  expect(await button('Delete database').isDisabled()).toBe(true);
  await acceptance.check();
  expect(await button('Delete database').isDisabled()).toBe(false);
  errors.push(...(await inspect(page, 'deletion-losses')));

  await page.goto('/databases/default/shop/restore?what=collection#names=shop.orders');
  await button('Review the plan…').click();
  await acceptance.check();
  errors.push(...(await inspect(page, 'restore-losses')));
  await button('Review the plan…').click();
  await page
    .getByRole('dialog')
    .getByText(/^The writes to shop after/)
    .waitFor();
  expect(errors.filter((error) => !error.includes('409'))).toEqual([]);
});

test('once the uploads work, a clone has every write', async () => {
  setArchiveWritable(true);
  await new Backups(db).condition('Configured');
  expect(await ordersInClone('whole')).toBe(100);
});

test("the running database stays restorable without an earlier database's continuation", async () => {
  // No further snapshot finishes at this rate.
  await db.change({ ...policy({ maxUploadRate: '128Ki' }), deletionProtection: false });
  const padding = range(40).map(() => ({ bytes: randomBytes(1 << 20) }));
  await db.withClient((client) => client.db('shop').collection('padding').insertMany(padding));
  const continuations: string[] = [];
  for (const id of [100, 101]) {
    await new Backups(db).untilArchived(
      ({ pitr, latestPosition }) => pitr === 'Running' && Boolean(latestPosition),
    );
    await run('delete mongodb shop --yes');
    await run('restore recover shop --storage disk');
    await stack.run('wait', 'mongodbusers', 'shop-app', '--for', 'Ready');
    await insert(db, 'shop.orders', [id]);
    await stack.until(async () => {
      const { items } = JSON.parse(await run('get backups -o json'));
      const added = items.find(
        ({ metadata, status }: { metadata: { name: string }; status: BackupStatus }) =>
          status.continues && status.latest && !continuations.includes(metadata.name),
      );
      return added !== undefined && continuations.push(added.metadata.name) > 0;
    }, 'a continuation');
  }
  await run(`backup delete ${continuations[0]} --yes`);
  // This lists the storage again.
  expect(await run('backup list --storage disk')).toContain(continuations[1]);
  expect(await ordersInClone('recovered')).toBe(102);
  expect((await contents(db))['shop.orders']).toEqual(range(102));
});
