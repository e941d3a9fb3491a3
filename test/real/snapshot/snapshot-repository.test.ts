/** The repair and deletion of a repository, on real restic. */
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runRestic } from '../../../src/backup/snapshots/cli.ts';
import { damagedSnapshots, repairRepository } from '../../../src/backup/snapshots/repository.ts';
import { directoryFiles } from '../../../src/backup/storage/files.ts';
import { deleteBackups } from '../../../src/backup/stored/backups.ts';
import { secret } from '../../../src/base/secret.ts';
import { MIB } from '../../../src/base/units.ts';
import { resticBuild } from '../../support/restic.ts';
import { LONG } from '../../support/stack.ts';

test('changed bytes are found by reading the data, and the next snapshot replaces them', {
  timeout: LONG,
}, async () => {
  const root = mkdtempSync(path.join(tmpdir(), 'belay-restic-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const data = path.join(root, 'data');
  mkdirSync(data);
  writeFileSync(path.join(data, 'collection.wt'), randomBytes(3 * MIB));
  const restic = {
    build: await resticBuild(),
    storage: { type: 'filesystem', path: root } as const,
    password: secret('password'),
    workDirectory: path.join(root, 'work'),
  };
  const run = { signal: AbortSignal.timeout(LONG) };
  await runRestic(restic, ['init'], run);
  const id = (await runRestic(restic, ['backup', data], run)).at(-1)?.['snapshot_id'];
  const [pack = ''] = globSync(`${root}/restic/data/*/*`).sort((a, b) => statSync(b).size - statSync(a).size);
  chmodSync(pack, 0o600);
  writeFileSync(pack, readFileSync(pack).fill(0, 1_000, 1_100));

  expect(await repairRepository(restic, false, run)).toBe(false);
  expect(await repairRepository(restic, true, run)).toBe(true);
  expect(await damagedSnapshots(restic, run)).toEqual([String(id).slice(0, 8)]);
  await runRestic(restic, ['backup', '--force', data], run);
  expect(await repairRepository(restic, true, run)).toBe(false);

  await deleteBackups(directoryFiles(root, run.signal));
  expect(readdirSync(root).sort()).toEqual(['data', 'work']);
});
