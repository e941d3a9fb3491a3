/** Runs before each test file with servers, and applies the build and the waiting periods that its header asks for. */
import { readFileSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { beforeAll, beforeEach, expect } from 'vitest';
import { moduleTagsIn, seriesIn } from './header.ts';

const source = readFileSync(String(expect.getState().testPath), 'utf8');
const [series] = seriesIn(source);
if (series !== undefined) process.env['BELAY_TEST_VERSION'] ??= series;
process.env['BELAY_TEST_PERIODS'] ??= moduleTagsIn(source).includes('real-periods') ? 'real' : 'short';

/** The tests that failed in an earlier pass over this file; see `job.ts`. */
const failed: readonly string[] = JSON.parse(process.env['BELAY_TEST_FAILED'] ?? '[]');
if (failed.length > 0) beforeEach(({ task, skip }) => skip(failed.includes(task.fullTestName)));

// Node writes its cache on exit, and Vitest kills this process.
beforeAll(() => flushCompileCache());
