import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Installer } from '../installer.ts';
import { obtainPbm, PBM } from './installer.ts';

/** Executables that only report a version. */
function writeBuild(directory: string, version: string): void {
  mkdirSync(directory, { recursive: true });
  for (const name of ['pbm', 'pbm-agent'])
    writeFileSync(join(directory, name), `#!/bin/sh\necho '{"Version":"${version}"}'\n`, { mode: 0o755 });
}

test('a cached PBM gives way to the release for the MongoDB series, but one on PATH only if it is unsupported', async () => {
  const cache = mkdtempSync(join(tmpdir(), 'belay-pbm-'));
  onTestFinished(() => rmSync(cache, { recursive: true }));
  writeBuild(join(cache, '2.9.1'), '2.9.1');
  let reachable = false;
  const installer = new Installer(
    PBM,
    [cache],
    [
      {
        name: 'vendor',
        maxAge: 0,
        versions: async () => ['2.16.0', '2.10.0'],
        install: async ({ target, version }) =>
          reachable ? writeBuild(target, version) : Promise.reject(new Error('reset')),
      },
    ],
  );
  const chosen = async (mongodb: string, path = '') =>
    (await obtainPbm(installer, path, mongodb, () => {})).version;
  expect(await chosen('8.0.23')).toBe('2.9.1');
  reachable = true;
  expect([await chosen('8.0.23'), await chosen('6.0.16')]).toEqual(['2.16.0', '2.10.0']);
  expect(await chosen('8.0.23', join(cache, '2.9.1'))).toBe('2.9.1');
  // As in the image, whose default release does not support MongoDB 6.0.
  expect(await chosen('6.0.16', join(cache, '2.16.0'))).toBe('2.10.0');
  expect(await chosen('9.0.1', join(cache, '2.10.0'))).toBe('2.10.0');
});
