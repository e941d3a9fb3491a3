// @module-tag restore
// @module-tag console
/** Getting several collections or a database back, from a snapshot that was taken under the busy workload. `BELAY_SEED` chooses them. */
import { hash } from 'node:crypto';
import { type Document, MongoClient } from 'mongodb';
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
import { ONE_MEMBER, range, untilRestore } from '../../support/restores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';
import { fillExpiring, listedTtls, PARTIAL_TTL, stateUnder } from '../../support/tenants.ts';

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
  // The drops of the copies in the previous test form a run with it.
  const row = page.getByRole('row').filter({ hasText: /dropDatabase\s*crm(?!_)/ });
  await row.getByRole('button', { name: 'Select the moment before' }).click({ timeout: stack.patience });
  const names = page.getByLabel('Names', { exact: true });
  expect((await names.inputValue()).split('\n')[0]).toBe('crm.*');
  await names.fill('crm.*');
  await page.getByLabel('Restore as').fill('crm.*');
  expect(await inspect(page, 'restore-tenant')).toEqual([]);
  await page.getByRole('button', { name: 'Review the plan…' }).click();
  await page.getByRole('button', { name: 'Apply plan' }).click();
  await page.getByText(/^Complete$/).waitFor({ timeout: stack.patience });
  const expected = Object.entries(beforeDrop).filter(([key]) => !key.startsWith('system.js '));
  expect([stateUnder(await recordData(client), 'crm.'), errors]).toEqual([Object.fromEntries(expected), []]);
});

/** Runs the command of a result that begins with these words. */
function runPrinted(result: string, start: string): Promise<string> {
  const [, command = ''] = new RegExp(`run: belay (${start} [^;\\n]+)`).exec(result) ?? [];
  return stack.run(...command.replaceAll("'", '').split(' '));
}

test('a dropped tenant gets its TTLs, users and roles back, and its application starts as before', async () => {
  const tenant = client.db('tenant');
  const password = 'old-password-1';
  await fillExpiring(tenant);
  for (const n of range(4))
    await tenant.collection(`c${n}`).createIndex({ at: 1 }, { expireAfterSeconds: n });
  const ttls = await listedTtls(tenant);
  await tenant.command({ createRole: 'clerk', privileges: [], roles: ['readWrite'] });
  // CockroachDB #94107: restored users lacked their options.
  const options = {
    pwd: password,
    customData: { plan: 'gold' },
    authenticationRestrictions: [{ clientSource: ['0.0.0.0/0', '::/0'] }],
  };
  await tenant.command({ createUser: 'app', roles: ['clerk'], ...options });
  await tenant.command({ createUser: 'intruder', roles: [{ role: '__system', db: 'admin' }], ...options });
  await client
    .db('admin')
    .command({ createUser: 'report', roles: [{ role: 'read', db: 'tenant' }], ...options });
  const spec = { username: 'declared', db: 'tenant', mongodbResourceRef: { name: 'shop' } };
  await stack.apply({
    apiVersion: 'belay.dev/v1',
    kind: 'MongoDBUser',
    metadata: { name: 'declared' },
    spec,
  });
  await stack.run('wait', 'mongodbuser', 'declared', '--for', 'Ready');
  const storedUsers = client.db('admin').collection<{ _id: string }>('system.users');
  const usersNow = (): Promise<Document[]> =>
    storedUsers.find({ _id: /^tenant\.|^admin\.report$/ }, { sort: { _id: 1 } }).toArray();
  const before = await usersNow();
  const { operationTime } = await tenant.command({ insert: 'c0', documents: [{ last: true }] });
  const position = formatPosition(operationTime.toBigInt() + 1n);
  const restore = ['restore', 'create', 'shop', '--position', position, '--collection', 'tenant.*'];

  await stack.run('delete', 'mongodbuser', 'declared', '--yes');
  const dropAccounts = async (): Promise<void> => {
    await tenant.command({ dropAllUsersFromDatabase: 1 });
    await tenant.command({ dropAllRolesFromDatabase: 1 });
  };
  await dropAccounts();
  await client.db('admin').command({ dropUser: 'report' });
  await tenant.dropDatabase();
  await findWrites(db, '--collection', 'tenant');

  const { hosts, replicaSet, tls, ca } = client.options;
  const startApplication = async (): Promise<void> => {
    const auth = { auth: { username: 'app', password }, authSource: 'tenant' };
    const app = new MongoClient(`mongodb://${hosts.join()}`, { replicaSet, tls, ...(ca && { ca }), ...auth });
    onTestFinished(() => app.close());
    await app.db('tenant').collection('c3').createIndex({ at: 1 }, { expireAfterSeconds: 3 });
    await app.db('tenant').collection('partialSeries').createIndex({ at: 1 }, PARTIAL_TTL);
    await app.db('tenant').collection('c3').insertOne({ started: true });
  };

  const result = await stack.run(...restore, '--as', 'tenant.*', '--name', 'tenant');
  expect(result).not.toContain('resume-expiry');
  const described = await stack.run('restore', 'describe', 'tenant');
  expect(described.match(/(?<=^Missing +)\w+ \S+/gm)?.sort()).toEqual([
    'role tenant.clerk',
    'user admin.report',
    'user tenant.app',
    'user tenant.declared',
    'user tenant.intruder',
  ]);
  expect([await listedTtls(tenant), await usersNow()]).toEqual([ttls, []]);
  expect(await runPrinted(result, 'restore create')).toMatch(
    /restored 3 of the 5 missing.*tenant\.declared \(.*MongoDBUser.*tenant\.intruder \(.*__system/,
  );
  expect([await listedTtls(tenant), await usersNow()]).toEqual([ttls, before.slice(0, 2)]);
  await startApplication();

  await dropAccounts();
  await client.db('admin').command({ updateUser: 'report', pwd: 'new-password-2' });
  const [report] = await usersNow();
  const replaced = await stack.run(
    ...restore,
    '--replace',
    '--users',
    '--pause-expiry',
    '--name',
    'paused',
    '--yes',
  );
  expect(replaced).toContain('left out 10 TTLs');
  const omitted = await stack.run('restore', 'describe', 'paused');
  expect(omitted.match(/^TTL omitted .* with expireAfterSeconds \d+$/gm)).toHaveLength(10);
  expect(replaced).toContain('brought back role tenant.clerk and user tenant.app;');
  expect([await listedTtls(tenant), await usersNow()]).toEqual([{}, [report, before[1]]]);
  expect(await stack.run('resume-expiry', 'shop', '--restore', 'paused', '--plan').catch(String)).toContain(
    'set TTLs',
  );
  expect(await runPrinted(replaced, 'resume-expiry')).toContain('set 10 of 10 TTLs');
  expect(await listedTtls(tenant)).toEqual(ttls);
  await startApplication();
  const { storedKey } = before[1]?.['credentials']['SCRAM-SHA-256'] ?? {};
  expect(await stack.run('get', 'restores', '-o', 'json')).not.toContain(storedKey);
});
