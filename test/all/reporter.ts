/** A Vitest reporter that records each file's result as soon as the file ends. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import type { Reporter, SerializedError, TestModule } from 'vitest/node';
import { ROOT } from './files.ts';
import { saveResult } from './record.ts';

const VERSIONS = process.env['BELAY_TEST_VERSIONS'];

const describe = (where: string, errors: readonly SerializedError[] = []): string[] =>
  errors.map(({ stack, message, diff = '' }) => `${where}: ${stack ?? message}\n${diff}`.slice(0, 3000));

const errorsOf = (module: TestModule): string[] => [
  ...[module, ...module.children.allSuites()].flatMap((suite) => describe('hook', suite.errors())),
  ...[...module.children.allTests('failed')].flatMap((test) => describe(test.fullName, test.result().errors)),
];

export default class Recorder implements Reporter {
  /** The code and commit of each file. A slow file's `Job` adds them itself. */
  private readonly versions = VERSIONS ? JSON.parse(readFileSync(VERSIONS, 'utf8')) : {};

  onTestModuleEnd(module: TestModule): void {
    this.save(module, module.ok() ? 0 : 1);
  }

  /** Vitest reports unhandled errors last. One without a file counts against every file of the run. */
  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    for (const module of modules)
      if (errors.some((error) => (error['VITEST_TEST_PATH'] ?? module.moduleId) === module.moduleId))
        this.save(module, 1, errors);
  }

  private save(module: TestModule, minimumFailed: number, unhandled: readonly SerializedError[] = []): void {
    const count = (state: 'passed' | 'failed' | 'skipped' | 'pending'): number =>
      [...module.children.allTests(state)].length;
    const failed = Math.max(minimumFailed, count('failed'));
    if (failed === 0 && count('pending') > 0) return;
    const file = path.relative(ROOT, module.moduleId);
    saveResult({
      file,
      ...this.versions[file],
      passed: count('passed'),
      failed,
      skipped: count('skipped'),
      failedTests: [...module.children.allTests('failed')].map(({ fullName }) => fullName),
      hasRemainingTests: ['skipped', 'pending'].includes(
        [...module.children.allTests()].at(-1)?.result().state ?? '',
      ),
      errors: [...errorsOf(module), ...describe('unhandled error', unhandled)],
    });
  }
}
