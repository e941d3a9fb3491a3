/** The result of each test file, kept so that `npm run test:all` can resume. */
import { spawnSync } from 'node:child_process';
import { hash, randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { COSTS, type Cost } from './costs.ts';
import { ROOT } from './files.ts';

const RECORD = process.env['BELAY_TEST_RECORD'] ?? path.join(ROOT, '.test-results.jsonl');

export interface FileResult {
  /** The id of a `TestFile`. */
  readonly file: string;
  /** See `currentCode`. */
  readonly code: string;
  readonly passed: number;
  /** Includes failed hooks and unhandled errors. */
  readonly failed: number;
  readonly skipped: number;
  readonly cost?: Cost;
  /** CPU seconds by program. */
  readonly programs?: Readonly<Record<string, number>>;
  /** The full names of the tests that failed. */
  readonly failedTests?: readonly string[];
  /** Whether the last test of the file did not run. */
  readonly hasRemainingTests?: boolean;
  readonly errors?: readonly string[];
}

/** Undefined if the command fails, as it does in a source archive. */
export function git(...args: string[]): string | undefined {
  const { status, stdout } = spawnSync('git', ['--git-dir=.git', ...args], { cwd: ROOT, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/**
 * Identifies the tracked files, with their uncommitted changes. The costs do not count, because a run rewrites them.
 * Without git, each run has its own id.
 */
export function currentCode(): string {
  const entries = git('ls-tree', '-r', git('stash', 'create') || 'HEAD')?.split('\n');
  if (entries === undefined) return randomUUID();
  return hash('sha1', entries.filter((entry) => !entry.endsWith(COSTS)).join());
}

export const saveResult = (result: FileResult): void => appendFileSync(RECORD, `${JSON.stringify(result)}\n`);

/** Oldest first. */
export function readResults(record: string = RECORD): FileResult[] {
  const lines = existsSync(record) ? readFileSync(record, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line));
}
