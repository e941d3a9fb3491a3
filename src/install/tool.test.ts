import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../test/support/agent/scratch.ts';
import { obtainRestic, resticInstaller } from './restic.ts';
import { findBuild, type Program } from './tool.ts';

const failing = (error: object): Program<{ readonly version: string }> => ({
  name: 'restic',
  fix: '',
  supports: () => true,
  verify: async () => {},
  bestFirst: (versions) => versions,
  inspect: () => Promise.reject(error),
});

test('a program that does not answer in time is not taken to be missing', async () => {
  expect(await findBuild(failing(new Error('restic is missing')), [], '/usr/bin')).toBeNull();
  await expect(findBuild(failing({ killed: true, signal: 'SIGTERM' }), [], '/usr/bin')).rejects.toThrow(
    'restic in /usr/bin did not print its version in time',
  );
});

test('only a tested release of restic is used, and the newest of those in the cache', async () => {
  const folder = scratch();
  onTestFinished(() => folder.remove());
  const installer = resticInstaller({ installSources: 'none' }, { BELAY_RESTIC_DIR: folder.path });
  const add = (version: string) => folder.script(`${version}/bin/restic`, `echo restic ${version}`);
  const obtain = () => obtainRestic(installer, `${folder.path}/0.21.0/bin`);
  for (const version of ['0.18.0', '0.19.1', '0.21.0']) add(version);
  await expect(obtain()).rejects.toMatchObject({ fix: expect.stringContaining('restic 0.20.0 or 0.18.1') });
  for (const version of ['0.18.1', '0.20.0']) {
    const executable = add(version);
    expect(await obtain()).toEqual({ executable, version });
  }
});
