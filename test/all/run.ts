/** Runs test files through their npm scripts. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { ROOT, type TestFile } from './files.ts';
import { stagesOf } from './selection.ts';

/** Slow tests mostly wait for processes, so two jobs at once fit two cores. */
const WORKERS = 2;
const REPORTERS = ['default', path.join(import.meta.dirname, 'reporter.ts')].map(
  (name) => `--reporter=${name}`,
);

/** Returns the commands that failed, which they can also do outside any test. */
export async function runFiles(files: readonly TestFile[]): Promise<readonly string[]> {
  const failed = new Set<string>();
  for (const jobs of stagesOf(files)) {
    const queue = jobs.values();
    const work = async (): Promise<void> => {
      for (const job of queue) {
        const script = job[0]?.suite === 'fast' ? 'test' : `test:${job[0]?.suite}`;
        const args = ['run', '--silent', script, '--', ...job.map((file) => file.path), ...REPORTERS];
        const child = spawn('npm', args, { cwd: ROOT, stdio: ['ignore', 'pipe', 'inherit'] });
        // On a terminal, two jobs would redraw each other's lines.
        child.stdout.pipe(process.stdout, { end: false });
        const [code] = await once(child, 'close');
        if (code !== 0) failed.add(`npm run ${script}`);
      }
    };
    await Promise.all(Array.from({ length: WORKERS }, work));
  }
  return [...failed];
}
