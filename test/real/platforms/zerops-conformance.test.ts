import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { runtimeName } from '../../../src/platforms/zerops/names.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { CONTROL, isolated } from '../../support/namespaces.ts';
import { ROOT } from '../../support/stack.ts';
import { useFakeZerops } from '../../support/zerops/site.ts';

isolated('conformance of the Zerops platform', import.meta.filename, () => {
  const site = useFakeZerops();

  test('A4.8 npm run test:zerops passes the conformance suite and deletes only its own services', async () => {
    site.fake.add({ hostname: runtimeName('foreign-0'), type: 'ubuntu@24.04' });
    const args = [
      'run',
      'test:zerops',
      '--',
      ...site.fake.flags,
      '--public-url',
      `https://${CONTROL}:7719`,
      '--mongodb',
      MONGODB,
    ];
    const { stdout } = await promisify(execFile)('npm', args, {
      cwd: ROOT,
      env: { ...process.env, NO_COLOR: '1' },
    });
    expect(stdout).toMatch(/Tests +(\d+) passed \(\1\)/);
    expect([...site.fake.services.values()].map(({ name }) => name)).toEqual([runtimeName('foreign-0')]);
  });
});
