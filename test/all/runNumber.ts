/** Numbers the runs of CI, so that consecutive runs take consecutive shares. */
import { randomInt } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { attempt } from '../../src/base/attempt.ts';
import { cacheDirectory } from '../../src/install/settings.ts';

/** GitHub Actions, GitLab and Jenkins. */
const VARIABLES = ['GITHUB_RUN_NUMBER', 'CI_PIPELINE_IID', 'BUILD_NUMBER'];
const COUNTER = path.join(cacheDirectory(process.env), 'ci-runs');

/**
 * The CI service's number, or else a count in this machine's cache. A new machine begins with a random number, because a
 * shallow clone or a source archive has no history to tell its runs apart.
 */
export function nextRunNumber(counts: boolean): number {
  const given = VARIABLES.map((name) => Number(process.env[name])).find(Number.isInteger);
  if (given !== undefined) return given;
  const number = Number(attempt(() => readFileSync(COUNTER, 'utf8'), '')) || randomInt(1_000_000);
  if (counts) {
    mkdirSync(path.dirname(COUNTER), { recursive: true });
    writeFileSync(COUNTER, String(number + 1));
  }
  return number;
}
