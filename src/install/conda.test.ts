import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../test/support/agent/scratch.ts';
import { causeOf, condaSource } from './conda.ts';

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

test("a failure shows micromamba's cause, without its log, its advice or a URL", () => {
  const message = [
    'Download error (6) Could not resolve hostname [https://user:secret@example.com/repodata.json.zst]',
    'If you run into this error repeatedly, your package cache may be corrupted.',
    'Please try running `mamba clean -a` to remove this cache before retrying the operation.',
  ].join('\n    ');
  const log = [
    { level: 'warning', message: 'Retrying in 2 seconds', source: 'libmamba' },
    { level: 'critical', message, source: 'libmamba' },
  ];
  for (const output of [message, JSON.stringify({ log_history: log }, null, 4)])
    expect(causeOf(output)).toBe('Download error (6) Could not resolve hostname <url>');
});
