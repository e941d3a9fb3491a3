/** A bucket behind a gateway and a copy in a directory, which fail in different ways. The tests build on each other. */
import { randomBytes } from 'node:crypto';
import { chmodSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { s3Files } from '../../../src/backup/storage/s3.ts';
import { timeOf } from '../../../src/collections/oplog/timestamp.ts';
import { segmentsIn, startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { archivedTime } from '../../support/archiveDamage.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { startGateway } from '../../support/refusingGateway.ts';
import { contents, insert, ONE_MEMBER, range, untilRestore } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = {
  ...ONE_MEMBER,
  version: MONGODB_7,
  maintenance: { interruption: 'Allowed' },
  ...windowPolicy('main', { copies: [{ storage: 'disk' }] }),
};

let s3: TestS3;
let gateway: Awaited<ReturnType<typeof startGateway>>;
let stack: Stack;
let db: Database;
let backups: Backups;
let refuses = (_: IncomingMessage): boolean => false;

const untilProofs = (...states: readonly string[]) =>
  backups.untilSummary(
    ({ destinations = [] }) => destinations.map(({ proof }) => proof?.state).join() === states.join(),
  );

const problemsOf = async (code: string) => (await db.status()).problems?.filter((each) => each.code === code);

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  gateway = await startGateway(s3.endpointUrl, (request) => refuses(request));
  await applyS3Storage(stack, s3, 'main', { ...ENCRYPTION, endpointUrl: gateway.endpointUrl });
  // The listing of a snapshot needs only small reads, so it is the download of its files that fails.
  refuses = ({ url = '', headers }) => {
    const [, from, to] = /(\d+)-(\d+)/.exec(headers.range ?? '') ?? [];
    return url.includes('/restic/data/') && Number(to) - Number(from) > 100_000;
  };
  db = await Database.create(stack, 'shop', { ...SPEC, backup: undefined });
  await db.withClient(
    (client) =>
      client
        .db('shop')
        .collection('large')
        .insertOne({ data: randomBytes(300_000) }),
    'databaseAdmin',
  );
  await db.change(SPEC);
  backups = new Backups(db);
});
afterAll(() => Promise.all([stack?.stop(), gateway?.close(), s3?.close()]));

test('refused downloads are a problem of their storage, condemn no snapshot, and do not hold up the copy', async () => {
  const { destinations } = await untilProofs('NotProven', 'Proven');
  expect(destinations?.[0]?.restorable).toHaveLength(1);
  expect(await problemsOf('ProofUnfinished')).toMatchObject([
    { subject: 'main', message: expect.stringContaining('Access Denied') },
  ]);
  refuses = () => false;
  await untilProofs('Proven', 'Proven');
  expect(await problemsOf('ProofUnfinished')).toEqual([]);
  await db.change(windowPolicy('main', { copies: [{ storage: 'disk' }], proof: { enabled: false } }));
});

test("restores combine the bucket's snapshot with the copy's oplog, and the time stays offered", async () => {
  const [main = '', copy = ''] =
    (await db.status()).backup?.destinations?.map((each) => each.lastSuccessful?.name) ?? [];
  await insert(db, 'shop.orders', range(5));
  const damagedAt = Date.parse(await archivedTime(db, main));
  await insert(db, 'shop.orders', [5]);
  const time = await archivedTime(db, main);
  await insert(db, 'shop.orders', [6]);
  const folder = s3.storage((await backups.until(main, () => true)).prefix);
  const files = s3Files(folder, AbortSignal.timeout(60_000));
  // The member would write the segment again.
  refuses = ({ method, url = '' }) => method !== 'GET' && method !== 'HEAD' && url.includes('/oplog/');
  for (const { key, start, end, size } of await segmentsIn(folder, 'shop'))
    if (timeOf(start.ts) < damagedAt && damagedAt <= timeOf(end.ts))
      await files.write(key, Buffer.alloc(size));
  const restore = async (name: string, ...flags: readonly string[]) => {
    const { err } = await stack.belay([
      'restore',
      'create',
      'shop',
      '--time',
      time,
      '--yes',
      '--name',
      name,
      ...flags,
    ]);
    expect(await stack.object('restores', name), err).not.toBeNull();
    return untilRestore(stack, name);
  };
  expect(await restore('pinned', '--storage', 'main')).toMatchObject({ cause: { code: 'OplogDamaged' } });
  for (const path of globSync(`${stack.dir}/backups/**/restic/data/*/*`)) {
    const pack = readFileSync(path);
    chmodSync(path, 0o600);
    writeFileSync(path, pack.fill(0, 0, pack.length - 4 - pack.readUInt32LE(pack.length - 4)));
  }
  const combined = {
    state: 'Succeeded',
    backup: main,
    message: expect.stringContaining(`turned to ${stack.dir}/backups`),
  };
  expect(
    await restore('part', '--backup', copy, '--collection', 'shop.orders', '--as', 'shop.before'),
  ).toMatchObject(combined);
  expect((await contents(db))['shop.before']).toEqual(range(6));

  const hasTime = ({ from, to }: { from: string; to: string }) =>
    Date.parse(from) < Date.parse(time) && Date.parse(time) <= Date.parse(to);
  const { restorable } = await backups.untilSummary(
    ({ destinations = [] }) => !destinations.some((each) => each.restorable.some(hasTime)),
  );
  expect(restorable.some(hasTime)).toBe(true);
  expect(await restore('whole')).toMatchObject(combined);
  expect((await contents(db))['shop.orders']).toEqual(range(6));
});

test('while the bucket refuses everything, a new backup and a recreated database use the copy', async () => {
  refuses = () => true;
  await applyS3Storage(stack, s3, 'main', {
    ...ENCRYPTION,
    endpointUrl: gateway.endpointUrl,
    region: 'us-east-2',
  });
  await stack.untilPhase('main', 'Failed', 'default', 'backupstorages');
  const { code, err } = await stack.belay(['backup', 'create', 'shop', '--name', 'last']);
  expect([code, err]).toEqual([0, expect.stringContaining('the snapshot goes to disk')]);
  await insert(db, 'shop.last', [1]);
  await archivedTime(db, 'last');
  const before = await contents(db);
  await db.delete();
  db = await Database.create(stack, 'shop', {
    ...SPEC,
    dataSource: { storage: 'main', optional: true, fallback: true },
  });
  expect(await contents(db)).toEqual(before);
});
