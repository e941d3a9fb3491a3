// @module-tag console
/** A restore of the latest data has the writes of a moment ago, although the next upload is ten minutes away. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage } from '../../support/backups.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { type CountingProxy, startCountingProxy } from '../../support/countingProxy.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER, restoreDocument } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const COMMON = {
  version: MONGODB,
  maintenance: { interruption: 'Allowed' },
  ...windowPolicy('s3', { archiveInterval: '10m' }),
};

let s3: TestS3;
let proxy: CountingProxy;
let stack: Stack;
let shop: Database;

const run = (line: string): Promise<string> => stack.run(...line.split(' '));

const isUpload = (line: string): boolean => /^PUT .*oplog\/shop\//.test(line);

async function restoreOrders(name: string, target = {}): Promise<void> {
  const copy = { namespaces: ['shop.orders'], restoreAs: `shop.${name}`, ...target };
  await stack.apply(restoreDocument(shop, name, copy));
  await run(`wait restore ${name} --for Succeeded --timeout 5m`);
}

async function create(name: string, shape: object): Promise<Database> {
  const db = await Database.create(stack, name, { ...shape, ...COMMON });
  await nextBackup(db);
  return db;
}

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  proxy = await startCountingProxy(s3);
  await applyS3Storage(stack, s3, 's3', { ...ENCRYPTION, endpointUrl: proxy.endpointUrl });
  shop = await create('shop', ONE_MEMBER);
});
afterAll(async () => {
  await stack?.stop();
  proxy?.close();
  await s3?.close();
});

test('a clone from the command line', async () => {
  await insert(shop, 'shop.orders', [1]);
  await run('restore clone shop clone --members 1');
  expect(await contents(new Database(stack, 'clone', {}))).toEqual({ 'shop.orders': [1] });
  await run('delete mongodb clone --yes');
});

test('a Restore in a document', async () => {
  await insert(shop, 'shop.orders', [2]);
  await restoreOrders('copy');
  expect(await contents(shop)).toMatchObject({ 'shop.copy': [1, 2] });
});

test('while uploads hang, a document is refused, and the position in the refusal works', async () => {
  const release = proxy.hold(isUpload);
  await insert(shop, 'shop.orders', [3]);
  const refusal = await restoreOrders('earlier').catch(({ message, fix }) => `${message}; ${fix}`);
  expect(refusal).toContain('the latest writes to shop have not reached BackupStorage s3');
  release();
  await restoreOrders('earlier', { oplogPosition: /position (\d+:\d+)/.exec(`${refusal}`)![1] });
  expect(await contents(shop)).toMatchObject({ 'shop.earlier': [1, 2] });
});

test('the console waits for a hanging upload, and a change of the form cancels its plan', async () => {
  const [browser, errors] = [await launchBrowser(), [] as string[]];
  onTestFinished(() => browser.close());
  const page = await openDatabase(browser, stack.server, 'shop', errors);
  const review = page.getByRole('button', { name: 'Review the plan…' });
  await page.goto('/databases/default/shop/restore?what=collection#names=shop.orders');
  const release = proxy.hold(isUpload);
  await insert(shop, 'shop.orders', [4]);
  await review.click();
  await page.getByText('Waiting for the latest writes').waitFor({ timeout: stack.patience });
  errors.push(...(await inspect(page, 'restore-uploading')));
  await page.getByLabel('Restore as').fill('shop.console');
  const uploaded = page.waitForResponse(
    async (reply) => /restore-targets/.test(reply.url()) && 'target' in (await reply.json()),
  );
  release();
  await uploaded;
  await insert(shop, 'shop.orders', [5]);
  expect(await page.getByRole('dialog').count()).toBe(0);
  await review.click();
  await page.getByRole('button', { name: 'Apply plan' }).click();
  await page.getByText(/^Complete$/).waitFor({ timeout: stack.patience });
  expect(await contents(shop)).toMatchObject({ 'shop.console': [1, 2, 3, 4, 5] });
  expect(errors).toEqual([]);
});
