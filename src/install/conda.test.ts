import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../test/support/agent/scratch.ts';
import { condaSource } from './conda.ts';

test.each([
  { home: '.', kept: false },
  { home: 'user', kept: true },
])(
  'with the home directory TMPDIR/$home, keeping the cache of a failed search is $kept',
  async ({ home, kept }) => {
    const folder = scratch();
    onTestFinished(folder.remove);
    folder.script(
      'bin/micromamba',
      'cache="$(printenv CONDA_PKGS_DIRS || echo "$HOME/pkgs")"; mkdir -p "$cache"; printf %s "$cache" >"$TMPDIR/used"; exit 1',
    );
    const env = {
      PATH: `${folder.path}/bin:/usr/bin:/bin`,
      TMPDIR: folder.path,
      HOME: join(folder.path, home),
    };
    const source = condaSource('mongodb', env, join(folder.path, 'spare'));
    await expect(source.versions(new AbortController().signal)).rejects.toThrow('micromamba search failed');
    expect(existsSync(readFileSync(join(folder.path, 'used'), 'utf8'))).toBe(kept);
  },
);
