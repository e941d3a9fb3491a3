/** A wrapper around the real mongod, whose data-dependent phases last as long as a test wants. It needs a C compiler. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Millis } from '../../../src/base/units.ts';
import type { Database } from '../database.ts';
import { MONGODB_DIR } from '../mongodb.ts';
import type { Stack } from '../stack.ts';

/** `lock` is the command `fsyncLock`. The `replay` is a run of the temporary mongod that prepares a snapshot. */
type Phase = 'member.start' | 'member.lock' | 'replay.index';

interface Hold {
  /** Resolves when mongod has been in the phase for this much longer. */
  readonly lasts: (duration: Millis) => Promise<void>;
  readonly release: () => void;
}

/** Returns the `binDir` for an agent. */
export function installSlowMongod(stack: Stack, version: string): string {
  const directory = `${stack.dir}/slow`;
  mkdirSync(directory);
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    '-o',
    `${directory}/slowSync.so`,
    `${import.meta.dirname}/slowSync.c`,
  ]);
  const script = `#!/bin/sh
volume=$( (echo "$@"; cat "$2") 2>/dev/null | sed -n 's#.*/volumes/\\([^/]*\\)/.*#\\1#p' | head -1)
case "$*" in *--dbpath*) role=temporary ;; *) role=member ;; esac
grep -qs startupRecoveryForRestore "$2" && role=replay
SLOW_PREFIX="${directory}/$volume.$role" LD_PRELOAD="${directory}/slowSync.so" exec "${MONGODB_DIR}/${version}/bin/mongod" "$@"
`;
  writeFileSync(`${directory}/mongod`, script, { mode: 0o755 });
  return directory;
}

/** Holds this phase of the database's primary, from its next occurrence until the release. */
export async function hold(db: Database, phase: Phase, mode: 'working' | 'hung' = 'working'): Promise<Hold> {
  const { parsed } = await db.command({ getCmdLineOpts: 1 });
  const control = `${db.stack.dir}/slow/${/\/volumes\/([^/]+)/.exec(parsed.storage.dbPath)?.[1]}.${phase}`;
  rmSync(`${control}.reached`, { force: true });
  writeFileSync(control, mode === 'working' ? mode : '');
  return {
    lasts: async (duration) => {
      await db.stack.until(() => existsSync(`${control}.reached`), `${phase} of ${db.name}`);
      await sleep(duration);
    },
    release: () => rmSync(control),
  };
}
