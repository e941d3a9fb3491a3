/** A bucket gives wrong answers for a while, as snapshots, proofs, merges and retention run. `BELAY_SEED` chooses the files and the order. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { hash, makeRng } from '../../../src/base/rng.ts';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { compareWithOplog, startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { LIES, startLyingGateway } from '../../support/lyingGateway.ts';
import { contents, ONE_MEMBER } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { addBlobs, checkRepository, ENCRYPTION, SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const SEED = Number(process.env['BELAY_SEED'] ?? 1);
const rng = makeRng(SEED);
const WINDOW = 4 * MINUTE;
const proof = { readBackPeriod: '1m' };
/** For each inserted id, the second of its oplog entry. */
const ledger: number[] = [];
const offered = new Set<number>();
const keptSpares: string[] = [];
let stack: Stack;
let s3: TestS3;
let gateway: Awaited<ReturnType<typeof startLyingGateway>>;
let db: Database;
let backups: Backups;

beforeAll(async () => {
  [stack, s3] = await Promise.all([startWithoutPbm(), startS3()]);
  stack.patience = 6 * MINUTE;
  gateway = await startLyingGateway(s3.endpointUrl);
  await applyS3Storage(stack, s3, 's3', { ...ENCRYPTION, endpointUrl: gateway.endpointUrl });
  const schedules = [{ name: 'often', cron: '* * * * *', keep: 1 }];
  db = await Database.create(stack, 'shop', {
    ...{ ...ONE_MEMBER, maintenance: { interruption: 'Allowed' } },
    ...windowPolicy('s3', { recoveryWindow: `${WINDOW / MINUTE}m`, schedules, proof }),
  });
  backups = new Backups(db);
});
afterAll(async () => {
  await stack?.stop();
  gateway?.close();
  await s3?.close();
});

const secondsIn = (ranges: readonly { from: string; to: string }[]): number[] =>
  ranges.flatMap(({ from, to }) => {
    const first = Math.floor(Date.parse(from) / SECOND) + 1;
    return Array.from(
      { length: Math.floor(Date.parse(to) / SECOND) - first + 1 },
      (_, i) => (first + i) * SECOND,
    );
  });

/** Inserts documents and notes the offered times, until `work` has ended. */
const whileWriting = (work: Promise<unknown>): Promise<void> =>
  db.withClient((client) =>
    client.withSession(async (session) => {
      const ended = work.then(() => true);
      do {
        await client
          .db('shop')
          .collection<{ _id: number }>('orders')
          .insertOne({ _id: ledger.length }, { session });
        ledger.push(session.operationTime!.t * SECOND);
        for (const time of secondsIn((await backups.untilSummary(() => true)).restorable)) offered.add(time);
      } while (!(await Promise.race([ended, sleep(500)])));
    }),
  );

async function tellEachLie(): Promise<void> {
  const lies = LIES.map((lie) => [rng.next(), lie] as const)
    .sort(([a], [b]) => a - b)
    .map(([, lie]) => lie);
  // Each of these has data of its own, and is deleted during one lie.
  for (const lie of lies) {
    await addBlobs(db, 1);
    await backups.take(`spare-${lie.toLowerCase()}`, SNAPSHOT);
  }
  for (const lie of lies) {
    // A lie about the storage's test file or the repository's config stops all work, and so can harm less.
    const files =
      lie === 'stale'
        ? /restic|oplog/
        : rng.pick([/restic\/data|\.zst/, /restic\/(index|snapshots)|\.json|\.zst/, /restic\/|oplog\//]);
    const affects = (key: string): boolean => files.test(key) && hash(`${SEED} ${lie} ${key}`) % 3 === 0;
    await gateway.lying([lie], affects, async () => {
      const spare = `spare-${lie.toLowerCase()}`;
      // After the earlier lies, it may be the only snapshot that looks usable.
      await stack.server.api.request('DELETE', objectPath('backups', 'default', spare)).catch((error) => {
        expect(error.message).toContain('is the last snapshot');
        keptSpares.push(spare);
      });
      await sleep(30 * SECOND);
      await stack.until(() => gateway.told.has(lie), `a wrong answer of the kind ${lie}`);
    });
  }
}

test(`every time that was offered is offered again, and restores exactly (seed ${SEED})`, {
  timeout: 25 * MINUTE,
}, async () => {
  const { prefix } = await backups.finished(await nextBackup(db));
  await whileWriting(tellEachLie());
  // The window stops moving, so that slow restores do not lose their times.
  await db.change(windowPolicy('s3', { schedules: [], proof }));
  const expected = [...offered].filter((time) => time > Math.max(Date.now() - WINDOW, ledger[0]!)).sort();
  expect(expected.length).toBeGreaterThan(30);

  await backups.untilDatabase(({ backup, problems = [] }) => {
    const now = new Set(secondsIn(backup?.restorable ?? []));
    const isQuiet = !problems.some(({ code }) => /Damaged|Failing|ProofFailed/.test(code));
    return isQuiet && backup?.readBack?.[0]?.suspectFiles === 0 && expected.every((time) => now.has(time));
  });
  const spares = LIES.map((lie) => `spare-${lie.toLowerCase()}`);
  expect(keptSpares.length).toBeLessThan(spares.length);
  for (const spare of spares) if (!keptSpares.includes(spare)) await backups.gone(spare);
  for (const time of new Set([expected[0]!, rng.pick(expected), rng.pick(expected), expected.at(-1)!])) {
    const name = `at${time}`;
    const pointInTime = new Date(time).toISOString();
    await stack.run(
      'restore',
      'create',
      'shop',
      ...['--collection', 'shop.orders', '--as', `shop.${name}`],
      '--time',
      pointInTime,
      '--yes',
    );
    expect((await contents(db))[`shop.${name}`]).toEqual(ledger.flatMap((at, id) => (at < time ? id : [])));
  }
  // The other times need only these files.
  await checkRepository(stack, s3.storage(prefix));
  const archive = await db.withClient(
    (client) => compareWithOplog(s3.storage(prefix), 'shop', client),
    'backup',
  );
  expect(archive.differing).toBe(0);
});
