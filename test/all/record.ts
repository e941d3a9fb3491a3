/** The result of each test file, kept so that `npm run test:all` can resume. */
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from './files.ts';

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

/** The id of the git tree of the tracked files, with their uncommitted changes. Without git, each run has its own id. */
export const currentCode = (): string =>
  git('rev-parse', `${git('stash', 'create') || 'HEAD'}^{tree}`) ?? randomUUID();

export const saveResult = (result: FileResult): void => appendFileSync(RECORD, `${JSON.stringify(result)}\n`);

/** Oldest first. */
export function readResults(): FileResult[] {
  const lines = existsSync(RECORD) ? readFileSync(RECORD, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line));
}
