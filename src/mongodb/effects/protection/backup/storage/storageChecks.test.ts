/** Whole checks of one bucket, with a manual clock and given answers of its agent. */
import { expect, test } from 'vitest';
import { ManualClock } from '../../../../../../test/support/engine/clock.ts';
import { DAY, HOUR, MIB, MINUTE, SECOND } from '../../../../../base/units.ts';
import type { StorageCommand } from '../../../../../protocol/storageCommands.ts';
import type { BackupObject, StorageObject } from '../catalog/objects.ts';
import { fitResults, listingFailureFor } from './checkResults.ts';
import { StorageChecks } from './storageChecks.ts';
import { Storages } from './storages.ts';

const PROTECTION = { versioning: 'Enabled', lock: { mode: 'COMPLIANCE', days: 37 }, keysCanDelete: false };
const failure = (message: string) => ({ ok: false, code: 'StorageUnavailable', message });

const backupsOf = (length: number) =>
  Array.from({ length }, (_, i) => ({
    kind: 'Backup',
    metadata: { namespace: 'default', uid: String(i).padStart(36, '0'), deletionTimestamp: null },
    spec: { mongodbResourceRef: { name: `db${i}` } },
    status: { state: 'Succeeded', prefix: `default/db${i}`, source: { hosts: ['a'] } },
  })) as unknown as BackupObject[];

function bucket(
  databases: number,
  answer: (command: StorageCommand, clock: ManualClock, host: string) => unknown,
  hosts: readonly string[] = [],
) {
  const [clock, backups] = [new ManualClock(), backupsOf(databases)];
  const members = hosts.map((hostName) => ({ hostName }));
  const database = {
    kind: 'MongoDB',
    metadata: { namespace: 'default', name: 'db0' },
    spec: { backup: { recoveryWindow: '1d' } },
    status: { members },
  };
  let object = {
    metadata: { namespace: 'default', name: 's3', uid: 's3', generation: 1 },
    spec: { type: 'S3', bucket: 'b', prefix: '', extendLocks: true },
  } as StorageObject;
  const host = (name: string) => ({ connected: true, facts: { name } });
  const agents = {
    hosts: () => [host('a')],
    host,
    storage: async (name: string, command: StorageCommand) =>
      (await answer(command, clock, name)) || {
        ok: true,
        found: [],
        marker: { present: true },
        protection: PROTECTION,
        lockedUntil: clock.now() + 37 * DAY,
      },
  };
  const store = {
    get: async () => object,
    commit: async ({ status }: { status: { value: StorageObject['status'] }[] }) => {
      object = { ...object, status: status[0]!.value };
    },
  };
  const deps = {
    clock,
    store,
    agents,
    storages: new Storages(store as never, {} as never, agents as never),
    informer: { byUid: () => object, get: () => null },
    backupIndex: { usersOf: () => (hosts.length > 0 ? [database, ...backups] : backups) },
    archiveEnds: { current: (object: unknown) => object },
    fenceOf: () => ({}),
    returning: { until: 0 },
  };
  const checks = new StorageChecks(deps as never, () => {});
  const check = (): unknown => checks.reconcile('s3').then((next) => clock.at(next!, check));
  check();
  return { backups, check, after: (time: number) => clock.advance(time).then(() => object) };
}

test('1,000 databases are listed a few at a time within one period, also if some listings hang', async () => {
  let [running, most] = [0, 0];
  const { after } = bucket(1_000, async ({ kind, storage }, clock) => {
    if (kind !== 'list') return;
    const hangs = 'prefix' in storage && /db\d$/.test(storage.prefix);
    most = Math.max(most, ++running);
    await new Promise<void>((resolve) => clock.at(clock.now() + (hangs ? HOUR : SECOND), resolve));
    running--;
  });
  expect((await after(11 * SECOND)).status?.phase).toBe('Ready');
  expect((await after(6 * MINUTE)).status?.unchecked).toHaveLength(10);
  expect(most).toBe(14);
});

test('a failed listing names its cause for its own database, until it succeeds', async () => {
  let fails = true;
  const { after, backups } = bucket(
    2,
    ({ kind, storage }) =>
      fails && kind === 'list' && 'prefix' in storage && storage.prefix.endsWith('1') && failure('SlowDown'),
  );
  const causes = (object: StorageObject) => backups.map((backup) => listingFailureFor(object, [backup]));
  expect(causes(await after(MINUTE))).toEqual([undefined, 'listing them failed: SlowDown']);
  fails = false;
  expect(causes(await after(MINUTE))).toEqual([undefined, undefined]);
});

test('the size is measured again when a deletion has ended', async () => {
  let bytes = 300;
  const { after, backups, check } = bucket(
    1,
    ({ kind }) => kind === 'list' && { ok: true, found: [{ prefix: '', backups: [], ranges: [], bytes }] },
  );
  const size = async () => {
    check();
    return (await after(SECOND)).status?.usage?.bytes;
  };
  await after(SECOND);
  const [kept] = backups as [BackupObject];
  const metadata = { ...kept.metadata, uid: 'expired', deletionTimestamp: '2027-01-01T00:00:00Z' };
  backups.push({ ...kept, metadata, status: { ...kept.status!, state: 'Deleting' } });
  expect(await size()).toBe(300);
  bytes = 100;
  backups.pop();
  expect(await size()).toBe(100);
});

test('a failing extension keeps its cause, and is repeated less and less often', async () => {
  let attempts = 0;
  const { after } = bucket(1, ({ kind }) => kind === 'extendLocks' && ++attempts < 16 && failure('SlowDown'));
  expect((await after(DAY)).status?.protection).toMatchObject({ problem: 'SlowDown', failures: attempts });
  const { status } = await after(DAY);
  expect([attempts, status?.protection?.problem, status?.protection?.protectedUntil]).toEqual([
    16,
    undefined,
    expect.any(String),
  ]);
});

test.for([
  ['protection', failure('SlowDown'), 'could not be tested: SlowDown'],
  ['protection', { ok: true, protection: { ...PROTECTION, changesDates: true } }, "changes a file's date"],
  ['extendLocks', { ...failure(''), lockedUntil: 2e12 }, 'stay locked in governance mode'],
] as const)('the answer to %s %j is a lasting warning', async ([command, answer, warning]) => {
  const { status } = await bucket(0, ({ kind }) => kind === command && answer).after(2 * HOUR);
  expect(status?.warnings).toEqual([expect.stringContaining(warning)]);
});

test('the findings of 35,000 backups fit in a status, and none of those backups looks sound', () => {
  const [backups, text] = [backupsOf(35_000), 'x'.repeat(400)];
  const findings = backups.map(({ metadata: { uid } }, i) =>
    i % 2 ? { uid, problem: text } : { uid, rangeEndReason: text },
  );
  const fitted = fitResults({ missing: [], unchecked: [], findings }, backups);
  expect(JSON.stringify(fitted).length).toBeLessThan(3.6 * MIB);
  expect(fitted.findings.filter(({ problem }) => problem)).toHaveLength(17_500);
  expect(fitted.findings.length + fitted.unchecked.length).toBe(35_000);
});

const isTrial = (command: StorageCommand): boolean => command.kind === 'check' && command.withTrial === true;
const trial = (own: object, restic?: object) => ({ ok: true, found: [], trial: { own, restic } });
const [WORKS, FAILS] = [{ state: 'works' }, { state: 'fails', message: 'too large' }];

test('a new storage is Ready only after its trial, which each host then makes once a week', async () => {
  const asked: string[] = [];
  const { after } = bucket(
    0,
    async (command, clock, host) => {
      if (!isTrial(command)) return;
      await new Promise<void>((resolve) => clock.at(clock.now() + 10 * SECOND, resolve));
      if (clock.now() < new ManualClock().now() + MINUTE) return trial({ state: 'running' });
      asked.push(host);
      return trial(WORKS, WORKS);
    },
    ['a', 'b', 'c'],
  );
  expect((await after(30 * SECOND)).status).toMatchObject({
    phase: 'Pending',
    message: expect.stringContaining('is being tried'),
  });
  expect((await after(MINUTE)).status?.phase).toBe('Ready');
  await after(DAY);
  expect(asked).toEqual(['a', 'b', 'c']);
  await after(7 * DAY);
  expect(asked).toHaveLength(6);
});

test.each([
  [0, 'ab', trial(FAILS), 'Failed', 'StorageUnavailable'],
  [0, 'ab', trial(WORKS, FAILS), 'Failed', 'SnapshotsUnsupported'],
  [1, 'ab', trial(FAILS), 'Degraded', 'HostsFailing'],
  [0, 'a', trial(WORKS, FAILS), 'Degraded', 'HostsFailing'],
])(
  'with %i backups, a trial that fails on %s as %j makes a storage %s until it passes',
  async (backups, hosts, result, phase, reason) => {
    let fails = true;
    const { after } = bucket(
      backups,
      (command, _, host) => fails && isTrial(command) && hosts.includes(host) && result,
      ['a', 'b'],
    );
    expect((await after(MINUTE)).status).toMatchObject({
      phase,
      conditions: [{ status: 'False', reason, message: expect.stringMatching(/^on host a, too large/) }],
    });
    fails = false;
    expect((await after(MINUTE)).status).toMatchObject({ phase: 'Ready' });
  },
);

test('a host that loses its route to the bucket is named, and the other hosts do its work', async () => {
  let isCut = false;
  const { after, backups } = bucket(1, (_, __, host) => isCut && host === 'a' && failure('no route'), [
    'a',
    'b',
  ]);
  expect((await after(MINUTE)).status?.phase).toBe('Ready');
  isCut = true;
  const storage = await after(15 * MINUTE);
  expect(storage.status).toMatchObject({
    phase: 'Degraded',
    message: 'on host a, no route',
    failingHosts: [{ host: 'a', client: 'Belay' }],
  });
  expect(listingFailureFor(storage, backups)).toBeUndefined();
});
