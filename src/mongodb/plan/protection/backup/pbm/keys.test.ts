import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import { JOB_STEP } from '../../../core/stepNames.ts';
import { goalSteps } from '../goals.ts';
import { withBackup } from '../state.ts';
import type { DesiredBackup, JobTask, ObservedStorage } from '../types.ts';
import { exposedKeyProblems } from './exposedKeys.ts';

const NIGHTLY = { schedules: [{ name: 'nightly', cron: '0 0 29 2 *', type: 'logical', keep: 7 }] } as const;

const bucket = (fingerprint: string): Partial<ObservedStorage> => ({
  revision: fingerprint,
  s3: { keys: { secret: 'keys', fingerprint } },
});

/** PBM runs, and is yet to be configured for a bucket with the keys `a`. */
function onBucket(policy: Partial<DesiredBackup> = NIGHTLY): BackupFixture {
  const f = new BackupFixture(policy);
  f.storage = bucket('a');
  return f;
}

function nextTask(f: BackupFixture): JobTask | undefined {
  f.perform(goalSteps(f.scene()));
  return f.steps().flatMap((step) => (step.kind === JOB_STEP ? step.task : []))[0];
}

const remedies = (f: BackupFixture): readonly string[] =>
  exposedKeyProblems(f.scene()).map(({ subject, remedies }) => `${subject}: ${remedies?.[0]?.description}`);

test('the members get the keys before PBM is configured without them', () => {
  const f = onBucket();
  expect(f.steps().map(({ kind }) => kind)).not.toContain(JOB_STEP);
  expect(nextTask(f)).toMatchObject({ kind: 'configure', config: { keyFile: true } });
  f.configure();
  expect([nextTask(f), remedies(f)]).toEqual([undefined, []]);
  f.storage = bucket('b');
  expect(goalSteps(f.scene())).toHaveLength(3);
});

test('a storage with the same keys gets a profile without them', () => {
  const f = onBucket();
  f.configure();
  f.otherStorages = { second: {} };
  f.add('copy', 'Waiting', { storage: 'second' });
  expect(nextTask(f)).toMatchObject({ kind: 'addProfile', name: 'second', keyFile: true });
});

test.each([
  ['other keys', bucket('b'), { fingerprint: 'b' }],
  ["the host's identity", { s3: {} }, undefined],
])('a storage with %s is the main one during its backup, and the next backup waits', (_, second, keyFile) => {
  const f = onBucket();
  f.configure();
  f.otherStorages = { second };
  f.add('there', 'Waiting', { storage: 'second' });
  f.add('here', 'Waiting');
  expect(nextTask(f)).toMatchObject({ kind: 'configure', config: { storage: 'second' } });
  expect(f.state.backup?.keyFile?.fingerprint).toBe(keyFile?.fingerprint);
  f.configure();
  f.inventory = { ...f.inventory, storage: '/second' };
  expect(nextTask(f)).toMatchObject({ kind: 'backup', name: 'there', profile: false });
  f.add('there', 'Succeeded');
  expect(nextTask(f)).toMatchObject({ kind: 'configure', config: { storage: 'main', keyFile: true } });
  expect(remedies(f)).toEqual([]);
});

test('a deletion waits for the keys of its storage, and does not put them in a profile', () => {
  const f = onBucket();
  f.storage = {};
  f.otherStorages = { first: bucket('b'), second: bucket('c') };
  f.add('old', 'Succeeded', {}, { deleting: true });
  f.backups = f.backups.map((old) => ({ ...old, status: { ...old.status, storage: 'second' } }));
  const listed = { name: f.backups[0]?.status.pbmName, state: 'succeeded', startedAt: 0 } as BackupInfo;
  f.inventory = { ...f.inventory, profiles: ['second'], backups: [listed] };
  for (const storage of ['first', 'second']) f.add(storage, 'Waiting', { storage });
  expect(nextTask(f)).toMatchObject({ kind: 'addProfile', name: 'first', keyFile: true });
});

test('while PBM saves the oplog, other keys stay in a profile only for their backup, and are reported', () => {
  const f = onBucket({ pitr: true });
  f.add('base', 'Succeeded');
  f.configure();
  f.otherStorages = { second: bucket('b') };
  f.add('there', 'Waiting', { storage: 'second' });
  expect(nextTask(f)).toEqual({ kind: 'addProfile', name: 'second', revision: 'b' });
  f.state = withBackup(f.state, { profiles: { second: 'b' } });
  f.inventory = { ...f.inventory, profiles: ['second'] };
  f.add('there', 'Failed');
  expect(nextTask(f)).toEqual({ kind: 'removeProfile', name: 'second' });
  expect(remedies(f)).toEqual([expect.stringMatching(/^second: replace spec.backup.pitr/)]);
});

test('keys that PBM has in its config are removed, and reported until they change', () => {
  const f = onBucket();
  f.storage = { ...bucket('a'), s3: { ...bucket('a').s3, minio: true } };
  f.configure();
  f.storage = bucket('a');
  expect(nextTask(f)).toMatchObject({ kind: 'configure', config: { keyFile: true }, resync: true });
  f.configure();
  expect(remedies(f)).toEqual([expect.stringMatching(/^main: create new S3 keys.*belay apply -f FILE/)]);
  f.storage = bucket('b');
  expect(remedies(f)).toEqual([]);
});

test('a state of 0.7.0 in which PBM has run counts as exposed, even without a config', () => {
  const f = onBucket();
  const { exposedKeys: _, ...backup } = f.state.backup!;
  f.state = { ...f.state, backup: { ...backup, applied: null } };
  expect(remedies(f)).toHaveLength(1);
});

test('the client for MinIO needs its keys in the config', () => {
  const f = onBucket();
  f.storage = { revision: 'a', s3: { ...bucket('a').s3, minio: true } };
  f.configure();
  expect(remedies(f)).toEqual([expect.stringContaining('remove client: minio')]);
});
