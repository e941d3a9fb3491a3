/** Runs kubernetes.part.ts in the network of the test cluster. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import type { BenchResult } from './lib.ts';

export const name = 'kubernetes';

export async function run(): Promise<readonly BenchResult[]> {
  const args = ['test/support/kubernetes/main.ts', 'run', process.execPath, 'bench/kubernetes.part.ts'];
  const cwd = path.dirname(import.meta.dirname);
  return JSON.parse(
    execFileSync(process.execPath, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }),
  );
}
