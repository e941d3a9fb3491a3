import { randomBytes } from 'node:crypto';
import { globSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../../test/support/agent/scratch.ts';
import { directoryFiles, type StorageFiles } from '../../../backup/storage/files.ts';
import { DAY, HOUR } from '../../../base/units.ts';
import { masterKeyFrom } from '../../../security/seal.ts';
import { backupName, downloadBackup, expiredAmong, storeBackup } from './files.ts';

const [KEY, ROTATED] = [masterKeyFrom(Buffer.alloc(32, 1)), masterKeyFrom(Buffer.alloc(32, 2))];

function storage() {
  const { path, remove } = scratch();
  onTestFinished(remove);
  const files = directoryFiles(path, new AbortController().signal);
  const file = join(path, 'state.db');
  return {
    path,
    files,
    async put(at: number, text: string, { key = KEY, installation = 'a', to = files } = {}) {
      const name = backupName(installation, at, key);
      writeFileSync(file, text);
      await storeBackup(to, { file, name, key, keepDays: 1 }, () => {});
      return name;
    },
    get: (name: string, key = KEY) =>
      downloadBackup({ type: 'filesystem', path }, name, key, file).then(() => readFileSync(file, 'utf8')),
  };
}

test('the newest 24 backups are kept, and the last of each day, also after a long outage', () => {
  const names = Array.from({ length: 96 }, (_, hour) => backupName('a', hour * HOUR, KEY));
  names.push(backupName('a', 700 * DAY, KEY));
  const expired = expiredAmong(names, 4);
  expect(names.filter((name) => !expired.includes(name))).toEqual([
    names[47],
    names[71],
    ...names.slice(-24),
  ]);
});

test('a backup that cannot be read back is removed, and only a good one expires others', async () => {
  const { path, files, put } = storage();
  for (const installation of ['a', 'b'])
    for (let at = 0; at < 25; at++) await files.write(backupName(installation, at, KEY), '');
  const counts = (): number[] => ['a', 'b'].map((name) => globSync(join(path, name, '*.age')).length);
  const to: StorageFiles = {
    ...files,
    write: (key, data) => files.write(key, data).then(() => truncateSync(join(path, key), 70_000)),
  };
  const state = randomBytes(200_000).toString('hex');
  await expect(put(DAY, state, { to })).rejects.toThrow('could not be read back');
  const full = { ...files, write: () => Promise.reject(new Error('full')) };
  await expect(put(DAY, state, { to: full })).rejects.toThrow('full');
  expect(counts()).toEqual([25, 25]);
  await put(DAY, state);
  expect(counts()).toEqual([24, 25]);
});

test('latest never silently means an older backup, or that of another installation', async () => {
  const { path, put, get } = storage();
  await expect(get('latest')).rejects.toThrow('no state backup');
  const [first, second] = [await put(1, 'first'), await put(2, 'second')];
  expect(readFileSync(join(path, first), 'latin1')).toMatch(/^age-encryption/);
  expect([await get('latest'), await get(first)]).toEqual(['second', 'first']);
  truncateSync(join(path, second), 20);
  await expect(get('latest')).rejects.toMatchObject({ fix: expect.stringContaining(first) });
  await put(3, 'third', { key: ROTATED });
  await expect(get('latest')).rejects.toMatchObject({ code: 'MasterKeyWrong' });
  expect(await get('latest', ROTATED)).toBe('third');
  await put(4, 'other', { key: ROTATED, installation: 'b' });
  await expect(get('latest', ROTATED)).rejects.toThrow('several installations');
});

test('latest is the backup that was taken last, whatever the clock said', async () => {
  const { path, files, put, get } = storage();
  const ahead = await put(3 * HOUR, 'clock ahead');
  const corrected = await put(1, 'clock corrected');
  expect(await get('latest')).toBe('clock corrected');
  truncateSync(join(path, corrected), 20);
  await expect(get('latest')).rejects.toMatchObject({ fix: expect.stringContaining(ahead) });
  for (let at = 2; at < 25; at++) await put(at, 'later');
  expect([await files.read(ahead), await get('latest')]).toEqual([null, 'later']);
});

test('backups of earlier releases are ordered before an upgrade, and after a downgrade', async () => {
  const { files, put, get } = storage();
  const released: StorageFiles = {
    ...files,
    write: async (key, data) => (key.endsWith('.age') ? files.write(key, data) : undefined),
  };
  await put(3 * HOUR, 'released, clock ahead', { to: released });
  await put(1, 'upgraded');
  expect(await get('latest')).toBe('upgraded');
  await put(2, 'downgraded', { to: released });
  expect(await get('latest')).toBe('downgraded');
});
