/** Helpers for tests of snapshots on real restic. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Fields } from './database.ts';
import { commandOf, kill, type Stack } from './stack.ts';

export const SNAPSHOT = { type: 'snapshot' };
export const PASSWORD = 'a password for the snapshots';
export const ENCRYPTION: Fields = { encryption: { passwordSecretKeyRef: { name: 'snapshot-password' } } };

export const applyPassword = (stack: Stack, password = PASSWORD): Promise<unknown> =>
  stack.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'snapshot-password' },
    stringData: { password },
  });

function belongsTo(stack: Stack, pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'utf8').includes(`RESTIC_CACHE_DIR=${stack.dir}/`);
  } catch {
    return false;
  }
}

/** The stack's restic processes with an argument that begins with this text. */
export const resticProcesses = (stack: Stack, argument = ''): readonly number[] =>
  readdirSync('/proc')
    .map(Number)
    .filter((pid) => {
      const [program = '', ...args] = Number.isInteger(pid) ? commandOf(pid) : [];
      return (
        program.endsWith('/restic') && args.some((arg) => arg.startsWith(argument)) && belongsTo(stack, pid)
      );
    });

/** Suspends the next such process once `ready` holds, and returns its id. restic needs half a second to derive its key. */
export async function suspendRestic(
  stack: Stack,
  argument: string,
  ready = (): boolean => true,
): Promise<number> {
  const deadline = Date.now() + stack.patience;
  for (; Date.now() < deadline; await sleep(20)) {
    const [pid] = resticProcesses(stack, argument);
    if (pid === undefined) continue;
    while (commandOf(pid).length > 1 && !ready()) await sleep(2);
    kill(pid, 'SIGSTOP');
    return pid;
  }
  throw new Error(`restic did not run with ${argument}`);
}

/** Only the pass under fsyncLock has a parent. */
export const LOCKED_PASS = '--parent=';
