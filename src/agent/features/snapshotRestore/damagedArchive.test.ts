import { randomBytes } from 'node:crypto';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { BSON, Long, Timestamp } from 'mongodb';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Scratch, scratch } from '../../../../test/support/agent/scratch.ts';
import { frameOf } from '../../../backup/archive/frames.ts';
import { ArchiveKeys } from '../../../backup/archive/keys.ts';
import { keyFileOf, segmentKey } from '../../../backup/archive/layout.ts';
import { directoryFiles, type StorageFiles } from '../../../backup/storage/files.ts';
import { secret } from '../../../base/secret.ts';
import { SECOND } from '../../../base/units.ts';
import { oplogDamaged } from '../../../protocol/restoreCause.ts';
import type { RecoveryFailure } from '../../jobs/context.ts';
import { saved, savedEntries } from './savedOplog.ts';

const password = secret('password');
const reader = { signal: new AbortController().signal, progress() {}, retrying() {} };
let directory: Scratch;
let files: StorageFiles;
let keys: ArchiveKeys;
let keyId: string;

beforeEach(async () => {
  directory = scratch();
  files = directoryFiles(directory.path, reader.signal);
  keys = new ArchiveKeys('rs', password);
  keyId = await keys.create(files);
});
afterEach(() => directory.remove());

const at = (second: number) => ({ ts: (BigInt(second) << 32n) | 1n, term: 1n });

/** A segment with a frame of 40 kB for each second after `from`. Returns its path. */
async function save(from: number, to: number): Promise<string> {
  const frames: Buffer[] = [];
  for (let second = from + 1; second <= to; second++) {
    const entry = { op: 'n', ts: new Timestamp(at(second).ts), t: Long.ONE, o: randomBytes(40_000) };
    frames.push(
      await frameOf({ start: at(second - 1), end: at(second), entries: Buffer.from(BSON.serialize(entry)) }),
    );
  }
  const plainBytes = Buffer.concat(frames).length;
  const { data, size } = await keys.encrypt(files, keyId, frames, plainBytes);
  const key = segmentKey('rs', { timeline: 1, start: at(from), end: at(to), plainBytes }, keyId, size);
  await files.write(key, data, size);
  return `${directory.path}/${key}`;
}

const alter = (path: string, offset: number): void =>
  writeFileSync(path, readFileSync(path).fill(0, offset, offset + 20));

/** The last second that was read after a snapshot of second 10, or the cause of the failure. */
async function restoreTo(second: number): Promise<unknown> {
  const range = { replicaSet: 'rs', continuous: true, password, last: at(10), time: second * SECOND };
  try {
    for await (const _ of savedEntries(files, range, reader));
    return Number(range.last.ts >> 32n);
  } catch (failure) {
    return (failure as RecoveryFailure).restoreCause;
  }
}

test.each([1_000, 70_000, 1_000_000])(
  'damage is found at the same entry in reads of %i bytes, and that time restores',
  async (size) => {
    alter(await save(10, 20), 220_000);
    const whole = files;
    async function* pieces(key: string): AsyncGenerator<Buffer> {
      const data = (await whole.read(key)) ?? Buffer.alloc(0);
      for (let offset = 0; offset < data.length; offset += size) yield data.subarray(offset, offset + size);
    }
    files = { ...whole, stream: async (key) => Readable.from(pieces(key)) };
    expect(await restoreTo(19)).toEqual(oplogDamaged(14 * SECOND, 20 * SECOND));
    expect(await restoreTo(14)).toBe(13);
  },
);

test('the parts of a damaged merged segment are read instead, as far as they exist', async () => {
  alter(await save(10, 20), 220_000);
  await save(12, 16);
  expect(await restoreTo(19)).toEqual(oplogDamaged(16 * SECOND, 20 * SECOND));
  await save(16, 20);
  expect(await restoreTo(19)).toBe(18);
});

test('a missing segment is reported as such, and a damaged key is repaired', async () => {
  await Promise.all([save(10, 12), save(14, 16)]);
  expect([await restoreTo(13), await restoreTo(15)]).toEqual(Array(2).fill({ code: 'OplogMissing' }));
  alter(`${directory.path}/${keyFileOf('rs', keyId)}`, 40);
  await expect(new ArchiveKeys('rs', password).open(files, keyId)).rejects.toThrow('does not open');
  // The archiver has opened the key before.
  await keys.open(files, keyId);
  expect(await restoreTo(12)).toBe(11);
});

test('two archives that are damaged in different places yield each entry once', async () => {
  const [first, second, third] = [await save(10, 20), await save(20, 30), await save(30, 40)];
  const copy = `${directory.path}/copy`;
  cpSync(`${directory.path}/oplog`, `${copy}/oplog`, { recursive: true });
  alter(first, 220_000);
  alter(second.replace(directory.path, copy), 220_000);
  rmSync(third);
  const archiveAt = (path: string) => ({ storage: { type: 'filesystem', path }, password }) as const;
  const own = {
    ...archiveAt(directory.path),
    snapshot: '',
    replicaSet: 'rs',
    restoreTo: 0,
    continuous: true,
  } as const;
  const read = async (): Promise<readonly number[]> => {
    const [range, seconds] = [{ last: at(10), time: 39 * SECOND }, [] as number[]];
    for await (const _ of saved(
      { ...reader, warn() {} },
      { ...own, otherArchives: [archiveAt(copy)] },
      range,
    ))
      seconds.push(Number(range.last.ts >> 32n));
    return seconds;
  };
  expect(await read()).toEqual(Array.from({ length: 28 }, (_, index) => 11 + index));
  rmSync(second);
  await expect(read()).rejects.toMatchObject({ restoreCause: oplogDamaged(14 * SECOND, 20 * SECOND) });
});
