/** Keeps a snapshot's temporary files from outliving the agent, or from filling the member's volume. */
import { spawn } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { attempt } from '../../../../base/attempt.ts';
import type { Bytes, Millis } from '../../../../base/units.ts';
import { processEnvironment } from '../../../../system/environment.ts';
import { dataTree } from '../../../core/host/dataTree.ts';
import { readSpace, type Space } from '../../../core/host/space.ts';

const SPACE_INTERVAL: Millis = 100;
const STAT_BLOCK: Bytes = 512;

/** Starts a shell that deletes the directory if the agent dies. Returns the function that ends the shell. */
export function removeIfAgentDies(directory: string): () => void {
  const cleaner = spawn('/bin/sh', ['-c', 'read -r _; rm -rf -- "$0"', directory], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
    env: processEnvironment({}),
  }).on('error', () => {});
  return () => void cleaner.kill('SIGKILL');
}

/** Comes before the deletion of a directory, which does not free a file that restic still has open. It follows no link. */
export async function truncateFiles(directory: string): Promise<void> {
  for await (const { name, type, part } of dataTree(directory, 'own'))
    if (type === 'file' && part === undefined) await truncate(join(directory, name)).catch(() => {});
}

/** The size of a directory's files, without their holes. */
export function bytesBelow(directory: string): Bytes {
  const bytesOf = (name: string): Bytes => {
    const stats = statSync(join(directory, name));
    return stats.isFile() ? Math.min(stats.size, stats.blocks * STAT_BLOCK) : 0;
  };
  const names = attempt(() => readdirSync(directory, { recursive: true, encoding: 'utf8' }), []);
  return names.reduce((sum, name) => sum + attempt(() => bytesOf(name), 0), 0);
}

export function watchFreeSpace(path: string, signal: AbortSignal, check: (space: Space) => void): void {
  const timer = setInterval(() => {
    const space = signal.aborted ? void clearInterval(timer) : readSpace(path);
    if (space) check(space);
  }, SPACE_INTERVAL);
}
