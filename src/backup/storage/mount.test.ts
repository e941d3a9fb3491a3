import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MIB, MINUTE } from '../../base/units.ts';
import { FILE_CALLS } from './fileCalls.ts';
import { directoryFiles, type StorageFiles } from './files.ts';
import { describeMount, MountNotResponding, mountAt } from './mount.ts';

function storage(): { readonly root: string; readonly files: StorageFiles } {
  const root = mkdtempSync(join(tmpdir(), 'belay-mount-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  return { root, files: directoryFiles(root, new AbortController().signal, mountAt(root).calls) };
}

test('files and error codes pass through the process of a storage', async () => {
  const { files } = storage();
  const data = randomBytes(3 * MIB + 1);
  await files.write('a/large', ReadableStream.from([data.subarray(0, 5), data.subarray(5)]));
  expect((await buffer((await files.stream('a/large'))!)).equals(data)).toBe(true);
  expect((await files.read('a/large'))?.equals(data)).toBe(true);
  expect([await files.read('absent'), await files.stream('absent')]).toEqual([null, null]);
  await expect(files.write('a/large/below', '')).rejects.toMatchObject({ code: 'EEXIST' });
});

test('a listing of a repository waits for a slow mount far less than once for each directory', async () => {
  const { root, files } = storage();
  const keys = Array.from({ length: 256 }, (_, index) => `data/${index.toString(16).padStart(2, '0')}/pack`);
  for (const key of keys) mkdirSync(join(root, dirname(key)), { recursive: true });
  const stored = keys.filter((_, index) => index % 85 === 0);
  for (const key of stored) await files.write(key, 'data');
  let [waits, pending] = [0, 0];
  const entries = (path: string) => {
    if (pending++ === 0) waits++;
    return FILE_CALLS.entries(path).finally(() => pending--);
  };
  const slow = directoryFiles(root, new AbortController().signal, { ...FILE_CALLS, entries });
  expect((await Array.fromAsync(slow.list(''))).map(({ key }) => key)).toEqual(stored);
  expect(waits).toBeLessThan(20);
});

test('calls that hang leave other storages alone, fail in the end, and the storage works afterwards', async () => {
  const [hanging, healthy] = [storage(), storage()];
  // Opening a pipe without a writer blocks its thread.
  execFileSync('mkfifo', [join(hanging.root, 'pipe')]);
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const reads = Array.from({ length: 8 }, () => hanging.files.read('pipe').catch((error: unknown) => error));
  await healthy.files.write('file', 'text');
  await vi.advanceTimersByTimeAsync(MINUTE);
  for (const read of reads) expect(await read).toBeInstanceOf(MountNotResponding);
  expect(mountAt(healthy.root).problem).toBeNull();
  expect(await hanging.files.read('absent')).toBeNull();
  expect(mountAt(hanging.root).problem).toBeNull();
});

test.each([
  ['/mnt/my backups/shop', 'the mount /mnt/my backups (nfs4)'],
  ['/mnt/my backups', 'the mount /mnt/my backups (nfs4)'],
  ['/mnt/my backups 2', 'the mount /mnt (xfs)'],
  ['/srv/link', 'the file system of /srv/link'],
])('%s is on %s', (path, description) => {
  const table = [
    '22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw',
    '30 22 8:2 / /mnt rw - xfs /dev/sda2 rw',
    '31 30 0:40 / /mnt/my\\040backups rw - autofs systemd-1 rw',
    '32 31 0:41 / /mnt/my\\040backups rw shared:9 - nfs4 nas:/export rw,hard',
    '',
  ];
  expect(describeMount(path, table.join('\n'))).toBe(description);
});
