/** The result of each test file, kept so that `npm run test:all` can resume. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import path from 'node:path';

export const ROOT: string = path.resolve(import.meta.dirname, '../..');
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
}

const git = (...args: string[]): string => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trim();

/** The id of the git tree of the tracked files, with their uncommitted changes. */
export const currentCode = (): string => git('rev-parse', `${git('stash', 'create') || 'HEAD'}^{tree}`);

export const saveResult = (result: FileResult): void => appendFileSync(RECORD, `${JSON.stringify(result)}\n`);

/** Oldest first. */
export function readResults(): FileResult[] {
  const lines = existsSync(RECORD) ? readFileSync(RECORD, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line));
}
