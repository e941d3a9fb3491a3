// @module-tag restore
/** Nights with and without a snapshot, on a clock that skips the days between them. The tests build on each other. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DAY, formatMoment, SECOND } from '../../../src/base/units.ts';
import { windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { Days } from '../../support/days.ts';
import { contents, insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { spareDirectories } from '../../support/snapshotRestores.ts';

let days: Days;
let db: Database;
let backups: Backups;
let count = 0;

const summary = () => backups.untilSummary(() => true);
const describeDatabase = async (): Promise<string> =>
  (await days.stack.run('describe', 'mongodb', 'shop')).replace(/\s+/g, ' ');

/** Returns a time at which the new orders are archived. */
async function addOrders(): Promise<number> {
  await insert(
    db,
    'shop.orders',
    range(10).map((id) => count + id),
  );
  count += 10;
  const time = days.now + 2 * SECOND;
  await backups.untilSummary(({ restorable }) => Date.parse(restorable.at(-1)?.to ?? '') > time);
  return time;
}

beforeAll(async () => {
  days = await Days.start();
  const spec = { ...ONE_MEMBER, maintenance: { interruption: 'Allowed' }, ...windowPolicy() };
  db = await Database.create(days.stack, 'shop', spec);
  backups = new Backups(db);
  await backups.untilSummary(({ proof }) => proof?.state === 'Proven');
});
afterAll(() => days?.stop());

test('a quiet database expects its next snapshot within a week, and does not guess its monthly bytes', async () => {
  const { nextSnapshots: [next] = [] } = await summary();
  expect(next).toMatchObject({ storage: 'disk', reason: 'Age' });
  expect((Date.parse(next?.at ?? '') - days.now) / DAY).toBeGreaterThan(5.9);
  const text = await describeDatabase();
  expect(text).toMatch(/Next backup \S+ on disk, because the last one would be older than a week/);
  expect(text).toContain('each month not known yet');
});

test('six nights prove the oplog until then, and the week ends with a snapshot', {
  timeout: 600_000,
}, async () => {
  const first = (await summary()).lastSuccessful?.name;
  const nights = [];
  do {
    await addOrders();
    nights.push(await days.passNight(db));
    const { proof, lastSuccessful } = await summary();
    if (lastSuccessful?.name !== first) break;
    expect(proof?.message).toMatch(
      new RegExp(`replayed all oplog until .* shop.orders \\(${count} documents\\)`),
    );
    expect(await describeDatabase()).toContain('Proven until');
  } while (nights.length < 9);
  expect(nights.join(' ')).toMatch(/^(proof ){6,7}snapshot$/);
  expect(spareDirectories(days.stack)).toEqual([]);
  expect(await describeDatabase()).toMatch(/each month .* stored, .* than with a snapshot each night/);
});

test('a damaged segment from an earlier day is found in the next night, and a snapshot follows at once', async () => {
  const { lastSuccessful } = await summary();
  expect(await days.passNight(db)).toBe('proof');
  const time = await addOrders();
  expect(await days.passNight(db)).toBe('proof');
  const day = formatMoment(time).replace(/\D/g, '').slice(0, 8);
  const segments = (): readonly string[] =>
    globSync(`${days.stack.dir}/backups/**/oplog/*/${day}*/*.zst.age`);
  // A merge would find and repair the damage before the night.
  await days.stack.until(() => segments().length === 1, "the merge of that day's segments");
  const [segment = ''] = segments();
  const bytes = readFileSync(segment);
  writeFileSync(segment, bytes.fill(0, bytes.length - 8));
  expect(await days.passNight(db)).toBe('snapshot');
  expect((await summary()).lastSuccessful?.name).not.toBe(lastSuccessful?.name);
  // The member still has the entries, so it uploads them again.
  await backups.until(lastSuccessful?.name ?? '', ({ proof }) => proof?.state === 'Proven');
});

test('a restore replays several days', async () => {
  await addOrders();
  expect(await days.passNight(db)).toBe('proof');
  const [time, expected] = [await addOrders(), count];
  await addOrders();
  await days.stack.run('restore', 'create', 'shop', '--time', formatMoment(time), '--yes');
  await db.ready();
  expect((await contents(db))['shop.orders']).toEqual(range(expected));
});
