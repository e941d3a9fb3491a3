// @module-tag restore
/** Proofs of snapshots, and the faults that only they notice. The tests build on each other. */
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ProofSummary } from '../../../src/model/kinds/proof.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB, MONGODB_6_EARLIER, MONGODB_DIR } from '../../support/mongodb.ts';
import { insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { spareDirectories } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;

/** While this file exists, every temporary mongod fails. Members start as usual. */
const fault = (): string => `${stack.dir}/wrapped/fault`;
/** While this one exists, the replay of an insert into `shop.late` fails. */
const replayFault = (): string => `${fault()}-in-replay`;
const FAIL_POINT = 'failpoint.failCollectionInserts={mode:"alwaysOn",data:{collectionNS:"shop.late"}}';

function installWrapper(version: string): void {
  mkdirSync(`${stack.dir}/wrapped/${version}/bin`, { recursive: true });
  const script = `#!/bin/sh
case "$*" in *--dbpath*) [ -e ${fault()} ] && echo 'this build lacks a parameter' && exit 2 ;; esac
if [ -e ${replayFault()} ] && grep -qs startupRecoveryForRestore "$2"; then
  set -- "$@" --setParameter enableTestCommands=1 --setParameter '${FAIL_POINT}'
fi
exec ${MONGODB_DIR}/${version}/bin/mongod "$@"
`;
  writeFileSync(`${stack.dir}/wrapped/${version}/bin/mongod`, script, { mode: 0o755 });
}

const summary = async () => (await db.status()).backup;
const backupReady = async () => (await db.status()).conditions?.find(({ type }) => type === 'BackupReady');
const setProofs = (proof: Fields) => db.change(windowPolicy('disk', { proof }));

async function untilProof(state: ProofSummary['state'], text = '', of = db): Promise<ProofSummary> {
  const isReached = ({ proof }: { proof?: ProofSummary | undefined }) =>
    proof?.state === state && `${proof.backup}: ${proof.message}`.includes(text);
  return (await new Backups(of).untilSummary(isReached)).proof as ProofSummary;
}

const untilBackupReady = (status: string) =>
  stack.until(async () => (await backupReady())?.status === status, `BackupReady ${status}`);

beforeAll(async () => {
  stack = await startWithoutPbm([]);
  for (const version of [MONGODB, MONGODB_6_EARLIER]) installWrapper(version);
  await stack.startAgent('local', { binDir: `${stack.dir}/wrapped` });
  db = await Database.create(stack, 'shop', { ...ONE_MEMBER, maintenance: { interruption: 'Allowed' } });
  await insert(db, 'shop.orders', range(50));
});
afterAll(() => stack?.stop());

test('a build whose temporary mongod fails makes BackupReady False after the first snapshot', async () => {
  const receiver = await addReceiver(stack);
  writeFileSync(fault(), '');
  await db.change(windowPolicy());
  await untilProof('Failed', 'this build lacks a parameter');
  expect(await backupReady()).toMatchObject({ status: 'False', reason: 'ProofFailed' });
  expect(await summary()).toMatchObject({ restorable: [] });
  expect(await stack.run('get', 'mongodb')).toContain('Not protected');
  expect(await stack.run('backup', 'list', 'shop')).toMatch(/Succeeded .* Failed/);
  expect(spareDirectories(stack)).toEqual([]);
  await stack.until(() => alertsOf(receiver, 'BackupFailing').length > 0, 'the alert');
});

test('the proof passes by itself once the build works, and leaves no files', async () => {
  rmSync(fault());
  const { message } = await untilProof('Proven', 'replayed the oplog');
  expect(message).toMatch(/^restored a part of the snapshot.* read shop.orders \(50 documents\)/);
  expect(await backupReady()).toMatchObject({ status: 'True' });
  expect((await summary())?.restorable).toHaveLength(1);
  expect(await stack.run('get', 'mongodb')).toMatch(/Proven, restorable to \d+ s ago/);
  expect(spareDirectories(stack)).toEqual([]);
});

test('a proof that does not fit its limit tests the build and the keys, and says what remains', async () => {
  await setProofs({ maxDownload: '100Ki' });
  const { message, backup } = await untilProof('Partial');
  expect(message).toMatch(/only a drill can test its data, because .* spec.backup.proof.maxDownload/);
  const { status } = (await stack.object('backups', backup)) ?? {};
  expect(status).toMatchObject({ proof: { downloadedBytes: expect.toSatisfy((bytes) => bytes <= 102_400) } });
  expect(await backupReady()).toMatchObject({ status: 'True' });
});

test('an archive that cannot be replayed takes its times out of the ranges, and a new snapshot follows', async () => {
  const first = 'unreplayable';
  await new Backups(db).take(first, SNAPSHOT);
  await insert(db, 'shop.late', [1]);
  const insertedAt = Date.now();
  await new Backups(db).until(first, ({ restorableUntil = '' }) => Date.parse(restorableUntil) > insertedAt);
  writeFileSync(replayFault(), '');
  await setProofs({});
  const { proof, restoreTo = '' } = await new Backups(db).until(
    first,
    (status) => status.proof?.state === 'Failed',
  );
  expect(proof).toMatchObject({ cause: 'Oplog' });
  expect(await backupReady()).toMatchObject({ status: 'False', reason: 'ProofFailed' });
  await untilProof('Proven');
  await untilBackupReady('True');
  const { restorable = [], lastSuccessful } = (await summary()) ?? {};
  expect(lastSuccessful?.name).not.toBe(first);
  const later = restorable.filter(({ to }) => to > restoreTo);
  expect(later.map(({ from }) => from)).toEqual([lastSuccessful?.restoreTo]);
  rmSync(replayFault());
  await new Backups(db).take('replayable', SNAPSHOT);
  await new Backups(db).until(first, (status) => status.proof?.state === 'Proven');
});

test('altered files of the same size fail the proof, and the next snapshot does not reuse them', async () => {
  const { backup } = await untilProof('Proven');
  for (const pack of globSync(`${stack.dir}/backups/**/restic/data/*/*`)) {
    const bytes = readFileSync(pack);
    writeFileSync(pack, bytes.fill(0, 0, bytes.length >> 1));
  }
  await setProofs({ maxDownload: '3Gi' });
  const { proof } = await new Backups(db).until(backup, (status) => status.proof?.state === 'Failed');
  expect(proof).toMatchObject({ cause: 'Damage' });
  await new Backups(db).take('repaired', SNAPSHOT);
  await untilProof('Proven');
  await untilBackupReady('True');
});

test('the oldest build of a series without tested partial restores is proven', async () => {
  await db.delete();
  const old = await Database.create(stack, 'old', {
    ...ONE_MEMBER,
    version: MONGODB_6_EARLIER,
    maintenance: { interruption: 'Allowed' },
  });
  await insert(old, 'shop.orders', range(50));
  await old.change(windowPolicy('disk', { snapshotMethod: 'Locked' }));
  expect((await untilProof('Proven', 'replayed the oplog', old)).message).toContain('(50 documents)');
});
