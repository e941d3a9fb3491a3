/** Numbers the runs of CI, so that consecutive runs take consecutive shares. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { attempt } from '../../src/base/attempt.ts';
import { cacheDirectory } from '../../src/install/settings.ts';
import { git } from './record.ts';

/** GitHub Actions, GitLab and Jenkins. */
const VARIABLES = ['GITHUB_RUN_NUMBER', 'CI_PIPELINE_IID', 'BUILD_NUMBER'];
const COUNTER = path.join(cacheDirectory(process.env), 'ci-runs');

/**
 * The CI service's number, or else a count in this machine's cache. A new machine begins with the number of commits,
 * so that new machines do not all run the same share.
 */
export function nextRunNumber(counts: boolean): number {
  const given = VARIABLES.map((name) => Number(process.env[name])).find(Number.isInteger);
  if (given !== undefined) return given;
  const number =
    Number(attempt(() => readFileSync(COUNTER, 'utf8'), git('rev-list', '--count', 'HEAD'))) || 0;
  if (counts) {
    mkdirSync(path.dirname(COUNTER), { recursive: true });
    writeFileSync(COUNTER, String(number + 1));
  }
  return number;
}
