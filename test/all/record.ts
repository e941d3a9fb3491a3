/** The result of each test file, kept so that `npm run test:all` can resume. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Cost } from './costs.ts';
import { ROOT } from './files.ts';

const RECORD = process.env['BELAY_TEST_RECORD'] ?? path.join(ROOT, '.test-results.jsonl');

export interface FileResult {
  /** The id of a `TestFile`. */
  readonly file: string;
  /** See `codeIn`. */
  readonly code: string;
  readonly commit?: string;
  readonly passed: number;
  /** Includes failed hooks and unhandled errors. */
  readonly failed: number;
  readonly skipped: number;
  readonly cost?: Cost;
  /** The full names of the tests that failed. */
  readonly failedTests?: readonly string[];
  /** Whether the last test of the file did not run. */
  readonly hasRemainingTests?: boolean;
  readonly errors?: readonly string[];
}

export const saveResult = (result: FileResult): void => appendFileSync(RECORD, `${JSON.stringify(result)}\n`);

/** Oldest first. */
export function readResults(record: string = RECORD): FileResult[] {
  const lines = existsSync(record) ? readFileSync(record, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line));
}

const RECENT_RUNS = 10;

/** The commit of a file's last pass, and its failures in its recent runs. */
export function historyText(results: readonly FileResult[]): string {
  const pass = results.findLast(({ failed }) => failed === 0);
  const recent = results.slice(-RECENT_RUNS);
  const failures = recent.flatMap(({ failed, commit = 'unknown' }) => (failed > 0 ? commit : []));
  const passed = pass ? `passed at ${pass.commit ?? 'unknown'}` : 'never passed';
  return failures.length === 0
    ? passed
    : `${passed}; failed ${failures.length} of the last ${recent.length} runs, at ${failures.join(', ')}`;
}
