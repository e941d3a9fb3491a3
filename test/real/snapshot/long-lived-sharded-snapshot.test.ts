// @module-tag archive
// @module-tag restore
// @module-tag sharding
/**
 * Snapshot restores of the long-lived sharded cluster, which also runs the bank. The time lies after elections, between two
 * shards' commits and their index commits, and inside a migration and movePrimary. `BELAY_TEST_VERSION` chooses the release,
 * and `BELAY_TEST_ARCHIVE=0` saves the oplog with PBM.
 */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Backups } from '../../support/backups.ts';
import {
  type Books,
  divideShards,
  inspectBank,
  openBank,
  readBooks,
  soundBank,
  TOTAL,
  underTransfers,
} from '../../support/bank.ts';
import {
  CATALOG,
  changeCatalog,
  elect,
  insideMovePrimary,
  inspectCatalog,
} from '../../support/bankHistory.ts';
import { Database } from '../../support/database.ts';
import { fromBucketAlone, install } from '../../support/installations.ts';
import { createLongLived, type LongLived } from '../../support/longLived/database.ts';
import { cloneWithSpec, drill, restoreToTime, undo } from '../../support/longLived/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { snapshotPolicy } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

vi.stubEnv('BELAY_TEST_ARCHIVE', process.env['BELAY_TEST_ARCHIVE'] ?? '1');

let s3: TestS3;
let stack: Stack;
let fixture: LongLived;
let books: Books;
let moving: boolean;

/** What changed between the dump and the time. `expectBank` compares the two databases. */
const IN_MOTION = [
  /^[^:]* (bank|annex)[. ]/,
  /^\w+ config\.placementHistory document .*: expected none,/,
  /^\w+ admin\.system\.version document \w+ count:/,
];
const atRest = (differences: readonly string[]): readonly string[] =>
  differences.filter((line) => !IN_MOTION.some((pattern) => pattern.test(line)));
/** MongoDB delays the range deletion of a migration that an election has interrupted, but only until the next election. */
const DELETED_ORPHANS =
  / (config\.rangeDeletions document|orphans awaiting deletion) bank\.accounts\b.*found none$/;

async function expectBank(db: Database): Promise<void> {
  expect.soft(await readBooks(db)).toEqual(books);
  expect.soft(await inspectCatalog(db)).toEqual(CATALOG);
  expect.soft(await inspectBank(db)).toEqual(soundBank(db));
}

beforeAll(async () => {
  s3 = await startS3();
  stack = await install(s3);
  fixture = await createLongLived(stack, 'ShardedCluster', {
    policy: snapshotPolicy('s3', true, '10s'),
    async aroundBackup(db, backUp) {
      await openBank(db);
      return underTransfers(db, async () => {
        const backup = await backUp();
        await changeCatalog(db);
        await elect(db);
        return backup;
      });
    },
    async chooseTime(db) {
      const { result, inside } = await insideMovePrimary(db, async () => {
        const time = await divideShards(db);
        books = await readBooks(db, time);
        return time;
      });
      moving = inside;
      return result;
    },
  });
}, 1_200_000);
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('the source has TLS and a constant sum, and was inside movePrimary', async () => {
  expect((await fixture.db.status()).connectionString).toContain('tls=true');
  expect({ total: books.total, moving }).toEqual({ total: TOTAL, moving: true });
});

test('the proof restores a part of each replica set', async () => {
  const { proof } = await new Backups(fixture.db).untilSummary(
    ({ proof }) => proof?.state === 'Failed' || proof?.message.includes('replayed the oplog') === true,
  );
  expect(proof).toMatchObject({
    state: 'Proven',
    message: expect.stringContaining('-s1: restored a part'),
  });
});

test('a drill succeeds and leaves the source alone', async () => {
  expect(await drill(fixture)).toEqual({ output: expect.stringContaining('Succeeded'), differences: [] });
});

test('a restore to the time equals the source, and so does its undo', async () => {
  await fixture.db.operate({ type: 'StopBalancer' });
  const restored = await restoreToTime(fixture, 'all-up');
  expect.soft(atRest(restored.differences)).toEqual([]);
  expect.soft(restored.reports['result']).toContain('index tags_1 of bank.indexed was still being built');
  await expectBank(fixture.db);
  expect((await undo(fixture, restored)).filter((line) => !DELETED_ORPHANS.test(line))).toEqual([]);
}, 1_200_000);

test("a clone from the bucket alone equals the source, and never connects to the source's servers", async () => {
  const { db, backup } = fixture;
  const callers = await fromBucketAlone(s3, db, backup, async (fresh, imported) => {
    const source = { ...fixture, db: new Database(fresh, db.name, {}), backup: imported };
    expect.soft(atRest(await cloneWithSpec(source, 'copy', expectBank))).toEqual([]);
  });
  expect(callers).toEqual([]);
}, 1_200_000);
