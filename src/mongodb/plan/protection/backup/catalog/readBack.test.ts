import { expect, test } from 'vitest';
import { DAY, GIB, HOUR, MIB, MINUTE, SECOND } from '../../../../../base/units.ts';
import type { ProofPolicy } from '../../../../../model/kinds/proof.ts';
import type { FileFault } from '../../../../../protocol/readBack.ts';
import type { BackupRequest, ReadBackProgress } from '../types.ts';
import { adviceAfter, settledMark } from './failedRestores.ts';
import { afterFailure, afterReading, nextReading } from './readBack.ts';

const START = 1_000 * DAY;

/** A directory with files of one size. */
class Directory {
  now = START;
  status: BackupRequest['status'] = { state: 'Succeeded' };
  progress: ReadBackProgress | undefined;
  faults: FileFault[] = [];
  failure: string | undefined;
  readonly turns: number[] = [];
  readonly policy: ProofPolicy;
  readonly files: number;
  readonly size: number;

  constructor(policy: ProofPolicy, files: number, size = 16 * MIB) {
    this.policy = policy;
    this.files = files;
    this.size = size;
  }

  get downloaded(): number {
    return this.turns.reduce((sum, bytes) => sum + bytes, 0);
  }

  prove(downloadedBytes: number): void {
    const at = new Date(this.now).toISOString();
    this.status = { ...this.status, proof: { state: 'Proven', message: '', setup: '', at, downloadedBytes } };
  }

  pass(duration: number): void {
    const { files, size, faults } = this;
    for (const end = this.now + duration; this.now < end;) {
      const snapshots = [{ uid: 'a', status: this.status, readBack: this.progress }];
      const reading = nextReading(this.policy, snapshots, this.now);
      const { after, maxBytes, minShare } = reading.request;
      const left = files - Number(after);
      const count = Math.min(left, Math.max(Math.ceil(minShare * left), Math.floor(maxBytes / size)));
      const bytes = {
        readBytes: count * size,
        remainingBytes: (left - count) * size,
        totalBytes: files * size,
      };
      const result = { after: String(Number(after) + count), ...bytes, faults, restored: [], keyFiles: {} };
      if (reading.dueAt <= this.now) {
        this.turns.push(this.failure ? 0 : result.readBytes);
        this.progress = this.failure
          ? afterFailure(snapshots, this.failure, this.now)
          : afterReading(reading, result, this.now);
      }
      this.now = Math.min(end, Math.max(reading.dueAt, this.now + SECOND));
    }
  }
}

test('by default, a turn spends only what its proof has left', () => {
  const directory = new Directory({}, 150);
  directory.pass(3 * DAY);
  expect(directory.downloaded).toBe(0);
  for (const days of [1, 2, 3]) {
    directory.prove(256 * MIB);
    directory.pass(DAY);
    expect(directory.progress).toMatchObject({ readBytes: days * 768 * MIB, since: START + 3 * DAY });
    expect(directory.progress?.completeSince).toBeUndefined();
  }
  directory.prove(0);
  directory.pass(DAY);
  expect([directory.progress?.completeSince, directory.downloaded]).toEqual([START + 3 * DAY, 2400 * MIB]);
});

test('a file that is larger than one turn is read once enough is saved up', () => {
  const directory = new Directory({ maxDownload: '100Mi' }, 2, 250 * MIB);
  const totals = [1, 2, 3, 4, 5].map(() => {
    directory.prove(0);
    directory.pass(HOUR);
    return directory.downloaded / MIB;
  });
  expect(totals).toEqual([0, 0, 250, 250, 500]);
});

test('without proofs and a period, no turn is taken', () => {
  const directory = new Directory({ enabled: false }, 10);
  directory.prove(0);
  directory.pass(30 * DAY);
  expect(directory.downloaded).toBe(0);
});

test('1 TiB is read once in each period, in even turns, also after an outage', () => {
  const directory = new Directory({ readBackPeriod: '7d' }, 65_536);
  directory.pass(14 * DAY);
  expect(directory.downloaded).toBe(2048 * GIB);
  expect(Math.max(...directory.turns)).toBeLessThan(50 * GIB);
  directory.pass(DAY);
  directory.failure = 'down';
  directory.pass(3 * DAY);
  directory.failure = undefined;
  directory.pass(3 * DAY);
  expect(directory.downloaded).toBe(3072 * GIB);
});

test('a clock that is set back delays no round', () => {
  const directory = new Directory({ readBackPeriod: '1d' }, 1);
  directory.pass(HOUR);
  directory.now -= 365 * DAY;
  directory.pass(2 * DAY);
  expect(directory.downloaded).toBe(48 * MIB);
});

test('a refused file keeps a round incomplete, and is tried again at doubling intervals', () => {
  const directory = new Directory({ readBackPeriod: '7d' }, 1);
  directory.faults = [{ key: 'pack', kind: 'unread', message: 'Access Denied' }];
  directory.pass(HOUR);
  expect([directory.progress?.completeSince, directory.turns.length]).toEqual([undefined, 10]);
  directory.faults = [];
  directory.pass(HOUR);
  expect(directory.progress).toMatchObject({ completeSince: START + SECOND, failures: 0 });
});

test('a snapshot that seems lost causes readings until it is back', () => {
  const directory = new Directory({}, 1);
  directory.pass(HOUR);
  directory.status = { state: 'Missing' };
  directory.pass(MINUTE);
  expect(directory.turns).toHaveLength(4);
  directory.status = { state: 'Succeeded' };
  directory.pass(12 * HOUR);
  expect(directory.turns).toHaveLength(5);
});

test('damage that a restore has seen is dropped once the files were read again, and other failures stay', () => {
  const failure = { message: 'failed', time: 0 };
  const replayLimit = { until: 1, damagedUntil: 2, message: 'damaged' };
  const mark = {
    at: 5,
    damageFoundAt: 5,
    failure: { ...failure, inSharedFiles: true as const },
    replayLimit,
  };
  expect(settledMark(mark, [3], 4)).toEqual(mark);
  expect(settledMark(mark, [2], 6)).toEqual({ at: 5, damageFoundAt: 5 });
  const other = { at: 5, failure, replayLimit: { until: 1, message: 'not replayable' } };
  expect(settledMark(other, [1, 2], 6)).toEqual(other);
});

test('after damage to shared files, the advice names no other snapshot', () => {
  const status = { state: 'Failed', cause: { code: 'BackupUnusable', inSharedFiles: true } } as const;
  const advice = adviceAfter(
    { spec: { namespaces: [], skipChecks: false }, status, time: 0, restoreTo: 0 },
    'day2',
  );
  expect(advice).toContain('may need the same files');
  expect(advice).not.toContain('day2');
});
