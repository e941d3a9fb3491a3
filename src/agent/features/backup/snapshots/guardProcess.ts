/** The agent's end of `unlockGuard.ts`. */
import { spawn } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { reveal } from '../../../../channel/wire.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { processEnvironment } from '../../../../system/environment.ts';
import { CloneFailure } from './clone.ts';

const START_LIMIT: Millis = MINUTE;

export interface UnlockGuard {
  /** From now on the guard unlocks the member after `limit`, or when the agent dies. */
  arm(limit: Millis): void;
  stop(): void;
}

/** Resolves when the guard has logged in to the member. */
export function startUnlockGuard(config: MemberGoalConfig): Promise<UnlockGuard> {
  const script = fileURLToPath(new URL(`./unlockGuard${extname(import.meta.url)}`, import.meta.url));
  const child = spawn(process.execPath, [script], {
    stdio: ['pipe', 'pipe', 'ignore'],
    detached: true,
    env: processEnvironment({}),
  });
  const stop = (): void => void child.kill('SIGKILL');
  const arm = (limit: Millis): void => void child.stdin.write(`${limit}\n`);
  child.stdin.on('error', () => {}).write(`${JSON.stringify(reveal(config))}\n`);
  const timer = setTimeout(stop, START_LIMIT);
  return new Promise<UnlockGuard>((resolve, reject) => {
    const failed = (): void => reject(new CloneFailure('the process that guards the lock did not start'));
    child.on('error', failed).on('exit', failed);
    child.stdout.once('data', () => resolve({ arm, stop }));
  }).finally(() => clearTimeout(timer));
}
