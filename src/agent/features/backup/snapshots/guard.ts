/** The agent's end of `unlockGuard.ts`. */
import { spawn } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { reveal } from '../../../../channel/wire.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { processEnvironment } from '../../../../system/environment.ts';

const START_LIMIT: Millis = MINUTE;

/** The guard carries it out after `within`, or when the agent dies. Null withdraws it. A later order can postpone only `resume`. */
export type GuardOrder = { readonly within: Millis | null } & (
  | { readonly kind: 'unlock' }
  | { readonly kind: 'resume'; readonly syncdelay: number }
);

export interface Guard {
  order(order: GuardOrder): void;
  stop(): void;
}

/** Resolves when the guard has logged in to the member, or to null if it fails to. */
export function startGuard(config: MemberGoalConfig): Promise<Guard | null> {
  const script = fileURLToPath(new URL(`./unlockGuard${extname(import.meta.url)}`, import.meta.url));
  const child = spawn(process.execPath, [script], {
    stdio: ['pipe', 'pipe', 'ignore'],
    detached: true,
    env: processEnvironment({}),
  });
  const stop = (): void => void child.kill('SIGKILL');
  const send = (line: unknown): void => void child.stdin.write(`${JSON.stringify(line)}\n`);
  child.stdin.on('error', () => {});
  send(reveal(config));
  const timer = setTimeout(stop, START_LIMIT);
  return new Promise<Guard | null>((resolve) => {
    child.on('error', () => resolve(null)).on('exit', () => resolve(null));
    child.stdout.once('data', () => resolve({ order: send, stop }));
  }).finally(() => clearTimeout(timer));
}
