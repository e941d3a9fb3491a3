import { afterEach, beforeEach, expect, test } from 'vitest';
import { type CliRig, makeCli, type Ran } from '../../../../test/support/cli/rig.ts';
import { BACKUP_FINALIZER } from '../../../mongodb/effects/core/names.ts';

const documentOf = (kind: string, name: string, spec: object): object => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata: { name },
  spec,
});
const DISK = { type: 'Filesystem', path: '/backups' };
const PLAIN = documentOf('BackupStorage', 'main', DISK);
const ENCRYPTED = documentOf('BackupStorage', 'main', {
  ...DISK,
  encryption: { passwordSecretKeyRef: { name: 'password' } },
});
const OF_ORDERS = { mongodbResourceRef: { name: 'orders' } };
const BACKUP = documentOf('Backup', 'manual', OF_ORDERS);
const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 2,
  mongodsPerShardCount: 3,
  configServerCount: 3,
  mongosCount: 1,
};
const NO_WINDOW = { recoveryWindow: undefined, schedules: [] };
const orders = (backup = {}, spec: object = { type: 'ReplicaSet', members: 3 }): object =>
  documentOf('MongoDB', 'orders', { ...spec, backup: { storage: 'main', recoveryWindow: '14d', ...backup } });

let cli: CliRig;
const send = (command: string, documents: readonly object[]): Promise<Ran> =>
  cli.belay([command, '-f', '-'], { stdin: documents.map((each) => JSON.stringify(each)).join('\n---\n') });
const apply = (...documents: object[]): Promise<Ran> => send('apply', documents);
const specOf = async (kind: string, name: string): Promise<unknown> =>
  (await cli.api.store.get({ kind, namespace: 'default', name }))?.spec;
const result = (code: number, text: string): object => ({ code, err: expect.stringContaining(text) });

beforeEach(async () => {
  cli = await makeCli();
  await cli.api.control.engine.close();
});
afterEach(() => cli.close());

test('maxRestoreTime is refused without a window', async () => {
  const document = orders({ ...NO_WINDOW, maxRestoreTime: '1h' });
  expect((await apply(document)).err).toMatch(/maxRestoreTime.*requires spec.backup.recoveryWindow/s);
});

test.each([
  ['the storage first', [PLAIN], [orders()]],
  ['the database first', [orders()], [PLAIN]],
  ['one file', [BACKUP], [orders(), PLAIN]],
  ['a removed password', [ENCRYPTED, orders()], [PLAIN]],
  [
    "a schedule's storage",
    [PLAIN],
    [orders({ storage: 'other', schedules: [{ name: 'a', cron: '@daily', storage: 'main' }] })],
  ],
])('a window without a password is refused: %s', async (_, first, second) => {
  expect(await apply(...first)).toMatchObject({ code: 0 });
  expect(await apply(...second)).toMatchObject({
    ...result(4, 'spec.encryption.passwordSecretKeyRef'),
    out: '',
  });
});

test('one file in any order adds the password, the window and a snapshot', async () => {
  await apply(PLAIN, orders(NO_WINDOW));
  expect(await send('plan', [orders(), ENCRYPTED])).toMatchObject({ code: 10 });
  expect(await apply(BACKUP, orders(), ENCRYPTED)).toMatchObject({ code: 0 });
  expect(await specOf('Backup', 'manual')).toMatchObject({ type: 'snapshot' });
});

test('the default type is snapshot, and an existing Backup keeps its type', async () => {
  const schedules = [
    { name: 'a', cron: '@daily' },
    { name: 'b', cron: '@daily', type: 'logical' },
  ];
  await apply(
    ENCRYPTED,
    orders(NO_WINDOW),
    documentOf('Backup', 'manual', { ...OF_ORDERS, type: 'logical' }),
  );
  expect(await apply(orders({ schedules }), BACKUP)).toMatchObject({ code: 0 });
  expect(await specOf('Backup', 'manual')).toMatchObject({ type: 'logical' });
  expect(await specOf('MongoDB', 'orders')).toMatchObject({
    backup: { schedules: [{ type: 'snapshot' }, { type: 'logical' }] },
  });
});

test.each([
  [0, '', {}, { type: 'Standalone' }],
  [4, 'interruption: Allowed', { snapshotMethod: 'Locked' }, { type: 'Standalone' }],
  [0, 'stall writes for up to 5 s', { maxWriteStall: '5s' }, { type: 'Standalone' }],
  [
    4,
    'writes to orders-s1',
    { snapshotMethod: 'Locked' },
    { ...SHARDED, shardOverrides: [{ shardIndexes: [1], members: 1 }] },
  ],
  [4, 'add a schedule with type: logical', {}, { ...SHARDED, version: '6.0.16' }],
  [4, 'no member has all tags', { snapshotMemberTags: { use: 'backup' } }, undefined],
  [0, '', { enabled: false }, { type: 'Standalone' }],
  [0, 'm means minutes', { recoveryWindow: '6m' }, SHARDED],
  [0, 'no effect without recoveryWindow', { ...NO_WINDOW, archiveInterval: '5s' }, undefined],
  [0, 'no effect with recoveryWindow', { pitr: { enabled: true } }, undefined],
  [0, 'always use zstd', { compression: 'gzip' }, undefined],
])('exit %i: %s', async (code, text, backup, spec) => {
  expect(await apply(orders(backup, spec))).toMatchObject(result(code, text));
});

test('deleting a snapshot names the lost time, and the last one stays with its password', async () => {
  await apply(ENCRYPTED, orders());
  for (const day of [1, 2, 3, 4])
    await cli.api.store.create({
      kind: 'Backup',
      namespace: 'default',
      name: `day${day}`,
      finalizers: [BACKUP_FINALIZER],
      spec: { ...OF_ORDERS, type: 'snapshot' },
      status: {
        state: 'Succeeded',
        storage: 'main',
        continuous: true,
        restoreTo: `2026-01-0${day}T00:00:00Z`,
        restorableUntil: `2026-01-05T00:0${day}:00Z`,
      },
    });
  const remove = (name: string): Promise<Ran> => cli.belay(['backup', 'delete', name, '--yes', '--no-wait']);
  for (const name of ['day4', 'day2']) expect(await remove(name)).toMatchObject({ code: 0, err: '' });
  expect(await remove('day1')).toMatchObject(result(0, 'from 2026-01-01T00:00:00Z to 2026-01-03T00:00:00Z'));
  expect(await remove('day3')).toMatchObject(result(4, 'belay backup create orders'));
  const { spec, ...envelope } = orders(NO_WINDOW) as { spec: object };
  await apply({ ...envelope, spec: { ...spec, acceptLoss: ['protection'] } });
  expect(await apply(PLAIN)).toMatchObject(result(4, 'to restore snapshots'));
});
