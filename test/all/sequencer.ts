/** Prepares a Vitest run: installs the MongoDB builds of the selected files, and starts the files with servers first. */
import { readFileSync } from 'node:fs';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { buildsNamedIn, installMongodb, isInstalled } from '../support/installMongodb.ts';

const isUnit = ({ project }: TestSpecification): boolean => project.name === 'unit';
/** These take a minute or more. One that started last would leave the other core idle. */
const isLong = ({ moduleId }: TestSpecification): boolean =>
  /\/test\/(simulation|rewording)\//.test(moduleId);
const buildsOf = (file: TestSpecification): readonly string[] =>
  isUnit(file) ? [] : buildsNamedIn(readFileSync(file.moduleId, 'utf8'));

export class Sequencer extends BaseSequencer {
  /** A global setup cannot do this: its failure would also stop the tests that need no server. */
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const failure = await installMongodb(...files.flatMap(buildsOf)).catch((error: Error) => error);
    const runnable = files.filter((file) => buildsOf(file).every(isInstalled));
    if (failure) this.#failAtEnd(files.length - runnable.length, failure);
    // Unit files stay together, so that they share a worker's modules.
    return runnable.sort(
      (a, b) => Number(isUnit(a)) - Number(isUnit(b)) || Number(isLong(b)) - Number(isLong(a)),
    );
  }

  #failAtEnd(count: number, { message }: Error): void {
    this.ctx.onClose(() => {
      process.exitCode = 1;
      console.error(
        `FAILED: ${count} of the test files did not run, because they need MongoDB.\n${message}\n` +
          'Allow downloads from mongodb.org (set HTTPS_PROXY if you use a proxy), put micromamba, mamba or conda on PATH, ' +
          'or set BELAY_INSTALL_MIRROR. Then run the tests again.',
      );
    });
  }
}
