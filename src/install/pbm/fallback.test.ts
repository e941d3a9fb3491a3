import { join } from 'node:path';
import { create } from 'tar';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { obtainPbm, pbmInstaller } from './installer.ts';

test('a host keeps the fallback build of PBM only until a source offers the pinned one', async () => {
  const folder = scratch();
  onTestFinished(folder.remove);
  for (const name of ['pbm', 'pbm-agent']) {
    folder.script(`cache/2.9.1/${name}`, `echo '{"Version":"2.9.1"}'`);
    folder.script(`release/${name}`, `echo '{"Version":"2.16.0"}'`);
  }
  const archive = join(folder.path, 'percona-backup-mongodb-2.16.0.tgz');
  const obtain = () =>
    obtainPbm(
      pbmInstaller({ archive }, { BELAY_PBM_DIR: join(folder.path, 'cache') }),
      '',
      '8.0.23',
      () => {},
    );
  expect(await obtain()).toMatchObject({ version: '2.9.1' });
  await create({ cwd: folder.path, gzip: true, file: archive }, ['release']);
  expect(await obtain()).toMatchObject({ version: '2.16.0' });
});
