/** The result of each test file, kept so that `npm run test:all` can resume. */
import { spawnSync } from 'node:child_process';
import { hash, randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { DURATIONS, ROOT } from './files.ts';

const RECORD = process.env['BELAY_TEST_RECORD'] ?? path.join(ROOT, '.test-results.jsonl');

export interface FileResult {
  /** Relative to the repository. */
  readonly file: string;
  /** See `currentCode`. */
  readonly code: string;
  readonly passed: number;
  /** Includes failed hooks and unhandled errors. */
  readonly failed: number;
  readonly skipped: number;
  readonly seconds: number;
  readonly errors?: readonly string[];
}

/** Undefined if the command fails, as it does in a source archive. */
export function git(...args: string[]): string | undefined {
  const { status, stdout } = spawnSync('git', ['--git-dir=.git', ...args], { cwd: ROOT, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/**
 * Identifies the tracked files, with their uncommitted changes. The durations do not count, because a run rewrites them.
 * Without git, each run has its own id.
 */
export function currentCode(): string {
  const entries = git('ls-tree', '-r', git('stash', 'create') || 'HEAD')?.split('\n');
  if (entries === undefined) return randomUUID();
  return hash('sha1', entries.filter((entry) => !entry.endsWith(DURATIONS)).join());
}

export const saveResult = (result: FileResult): void => appendFileSync(RECORD, `${JSON.stringify(result)}\n`);

/** Oldest first. */
export function readResults(): FileResult[] {
  const lines = existsSync(RECORD) ? readFileSync(RECORD, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line));
}
