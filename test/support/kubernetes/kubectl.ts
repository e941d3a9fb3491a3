/** Clients of the cluster under test. They never use the kubeconfig of the user. */
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from './tools.ts';

export function setting(name: 'BELAY_TEST_KUBECONFIG' | 'BELAY_TEST_IMAGE'): string {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set. Run these tests with: npm run test:kubernetes`);
  return value;
}

const client =
  (program: string) =>
  (args: readonly string[], input?: string): Promise<string> =>
    run(program, ['--kubeconfig', setting('BELAY_TEST_KUBECONFIG'), ...args], { input });

export const kubectl = client('kubectl');
export const helm = client('helm');

type Falsy = false | null | undefined | '' | 0;

/** Polls once a second until `check` returns a truthy value. */
export async function until<T>(
  what: string,
  check: () => Promise<T | Falsy> | T | Falsy,
  millis = 300_000,
): Promise<T> {
  for (const deadline = Date.now() + millis; Date.now() < deadline; await sleep(1_000)) {
    const value = await check();
    if (value) return value;
  }
  throw new Error(`timed out after ${millis / 1_000} s waiting for ${what}`);
}
