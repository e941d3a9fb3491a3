import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { listFiles } from './files.ts';
import { MarkerMissing } from './marker.ts';
import { withStorage } from './open.ts';

test('a write or listing fails if the mount was lost after the storage was opened', async () => {
  const path = mkdtempSync(join(tmpdir(), 'belay-open-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const marker = join(path, '.belay-storage-test');
  writeFileSync(marker, 'marker');
  await withStorage({ type: 'filesystem', path, marker }, new AbortController().signal, async (files) => {
    await files.write('oplog/first', 'stored');
    expect(await listFiles(files, 'oplog/')).toMatchObject([{ key: 'oplog/first' }]);
    rmSync(marker);
    await expect(files.write('oplog/second', 'on the local disk')).rejects.toThrow(MarkerMissing);
    await expect(listFiles(files, 'oplog/')).rejects.toThrow(MarkerMissing);
  });
});
