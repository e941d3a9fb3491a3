// @module-tag restore
// @module-tag console
/** Getting several collections or a database back, from a snapshot that was taken under the busy workload. `BELAY_SEED` chooses them. */
import { hash } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { formatPosition } from '../../../src/base/oplogPosition.ts';
import { type RecordedState, recordData } from '../../../src/selftest/state.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { inspect, launchBrowser, openDatabase } from '../../support/browser.ts';
import { BUSY_MEMBER, BusyWorkload } from '../../support/comparison/busy.ts';
import { SEED } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { findWrites, searchableDatabase } from '../../support/mistakes.ts';
import { ONE_MEMBER, untilRestore } from '../../support/restores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';
import { stateUnder } from '../../support/tenants.ts';

const DATABASES = ['shop', 'crm', 'busy'];
let stack: Stack;
let db: Database;
let client: MongoClient;
let target: readonly string[];
/** The data of a full clone at the position. */
let cloned: RecordedState;
let beforeDrop: RecordedState;

const shuffled = (names: readonly string[]): string[] =>
  names.toSorted((a, b) => hash('sha256', SEED + a).localeCompare(hash('sha256', SEED + b)));

/** Takes a snapshot, and returns a later position that is in the middle of a second. */
async function positionAfterSnapshot(): Promise<string> {
  await new Backups(db).take('busy', SNAPSHOT);
  await nextSecond();
  // PBM-1296: a time series collection that only the saved oplog has.
  await client.db('crm').createCollection('late', { timeseries: { timeField: 'at' } });
  await client.db('crm').collection('late').insertOne({ at: new Date() });
  await nextSecond();
  const { operationTime } = await client.db('crm').command({ insert: 'plain', documents: [{ last: true }] });
  await nextSecond();
  return formatPosition(operationTime.toBigInt() + 1n);
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await searchableDatabase(stack, { ...ONE_MEMBER, ...BUSY_MEMBER });
  client = await stack.connect('shop', 'backup');
  const workload = await BusyWorkload.create(client, SEED);
  target = ['--backup', 'busy', '--position', await workload.during(positionAfterSnapshot())];
  beforeDrop = stateUnder(await recordData(client), 'crm.');
  await client.db('crm').dropDatabase();
  await findWrites(db, '--collection', 'crm');
  await stack.run('restore', 'clone', 'shop', 'whole', ...target, '--members', '1');
  cloned = await new Database(stack, 'whole', {}).withClient((clone) => recordData(clone), 'backup');
  await stack.run('delete', 'mongodb', 'whole', '--yes');
}, 900_000);
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

test('random collections and a random database equal those of a full clone at the same position', async () => {
  const [whole] = shuffled(DATABASES);
  const others = Object.keys(cloned).flatMap((key) => /^(.*) documents$/.exec(key)?.[1] ?? []);
  const chosen = shuffled(
    others.filter((name) => !name.startsWith(`${whole}.`) && !name.includes('.system.')),
  ).slice(0, 8);
  const selection = [`${whole}.*`, 'crm.late', ...chosen].flatMap((name) => ['--collection', name]);
  const restore = ['restore', 'create', 'shop', ...target, ...selection, '--as', '*_before.*'];
  expect((await stack.belay([...restore, '--plan'])).out).toContain(
    `rename them to ${whole}_before.*, crm_before.late`,
  );
  await stack.run(...restore, '--name', 'random');
  const { message } = await untilRestore(stack, 'random');
  expect(message).toMatch(/^restored \d+ collections with \d+ documents/);
  expect(message).not.toContain('fell back');
  const state = await recordData(client);
  const isSelected = (key: string): boolean =>
    !key.includes('.system.js ') &&
    [`${whole}.`, 'crm.late ', ...chosen.map((name) => `${name} `)].some((start) => key.startsWith(start));
  const expected = Object.fromEntries(Object.entries(cloned).filter(([key]) => isSelected(key)));
  for (const name of DATABASES)
    expect(stateUnder(state, `${name}_before.`)).toEqual(stateUnder(expected, `${name}.`));
  for (const name of DATABASES) await client.db(`${name}_before`).dropDatabase();
});

test('restore find prints the command for a dropped database, and the console gets it back under its old name', async () => {
  const [write] = await findWrites(db, '--collection', 'crm').then((all) =>
    all.filter(({ kind }) => kind === 'dropDatabase').slice(-1),
  );
  expect(write?.commands[0]).toContain(
    `--collection 'crm.*' --as 'crm_${write?.position.replace(':', '_')}.*'`,
  );

  const [browser, errors] = [await launchBrowser(), [] as string[]];
  onTestFinished(() => browser.close());
  const page = await openDatabase(browser, stack.server, 'shop', errors);
  await page.goto('/databases/default/shop/restore');
  await page.getByRole('radio', { name: 'Several collections' }).check();
  await page.getByRole('radio', { name: 'Just before a mistake' }).check();
  await page.getByRole('button', { name: 'Find drops and bursts' }).click();
  const row = page.getByRole('row', { name: /dropDatabase crm \d/ });
  await row.getByRole('button', { name: 'Select the moment before' }).click({ timeout: stack.patience });
  expect(await page.getByLabel('Names', { exact: true }).inputValue()).toBe('crm.*');
  await page.getByLabel('Restore as').fill('crm.*');
  expect(await inspect(page, 'restore-tenant')).toEqual([]);
  await page.getByRole('button', { name: 'Review the plan…' }).click();
  await page.getByRole('button', { name: 'Apply plan' }).click();
  await page.getByText(/^Complete$/).waitFor({ timeout: stack.patience });
  const expected = Object.entries(beforeDrop).filter(([key]) => !key.startsWith('system.js '));
  expect([stateUnder(await recordData(client), 'crm.'), errors]).toEqual([Object.fromEntries(expected), []]);
});
