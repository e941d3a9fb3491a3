import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { layoutOf } from '../../core/layout.ts';
import { preserveRollbacks } from './rollbackFiles.ts';

const UUID = '0f0f0f0f-0000-4000-8000-000000000001';

test('rollback files are preserved from a data directory on another disk', () => {
  const [root, disk] = [mkdtempSync(join(tmpdir(), 'belay-rollback-')), mkdtempSync('/dev/shm/belay-disk-')];
  for (const each of [root, disk]) onTestFinished(() => rmSync(each, { recursive: true }));
  const paths = layoutOf(root).volume('vol');
  for (const each of [paths.folder, join(disk, 'rollback', UUID)]) mkdirSync(each, { recursive: true });
  symlinkSync(disk, paths.data);
  writeFileSync(join(disk, 'rollback', UUID, 'removed.bson'), 'documents');
  expect(preserveRollbacks(paths, { clusterUid: 'uid', member: 'shop-0' } as never, [], 0)).toBe(true);
  const preserved = globSync(`${paths.preserved}/**/*.bson`).map((file) => readFileSync(file, 'utf8'));
  expect([preserved, globSync(`${disk}/rollback/*`)]).toEqual([['documents'], []]);
});
