/** Loses the control plane of a stack, and restores its state. */
import { once } from 'node:events';
import { join } from 'node:path';
import { storeUrlOf } from '../../src/server/auth/masterKey.ts';
import { backUpState } from '../../src/server/stateBackup.ts';
import type { Stack } from './stack.ts';

/** Like a scheduled backup, it does not wait for restores to end. Returns the file. */
export async function takeStateBackup(stack: Stack, name: string): Promise<string> {
  const file = join(stack.dir, `${name}.db`);
  await backUpState(storeUrlOf(join(stack.dir, 'server')), file, { duringRestores: true });
  return file;
}

export async function killControlPlane({ server }: Stack): Promise<void> {
  if (server.process.kill('SIGKILL')) await once(server.process, 'exit');
}

/** The databases are paused afterwards. */
export async function restoreControlPlane(stack: Stack, file: string): Promise<void> {
  await killControlPlane(stack);
  await stack.run('state', 'restore', file, '--replace', '--data', join(stack.dir, 'server'));
  stack.server = await stack.startServer('server');
}
