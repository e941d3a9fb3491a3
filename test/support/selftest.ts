/** Running `belay selftest`, and reading its output. */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { listAll } from '../../src/cli/core/connection/client.ts';
import type { Stack } from './stack.ts';

export function start(stack: Stack, args: readonly string[]): ReturnType<Stack['spawn']> {
  return stack.spawn(args, { BELAY_SERVER: stack.server.url, BELAY_TOKEN: stack.server.token });
}

export async function finish(child: ReturnType<typeof start>): Promise<{ code: unknown; out: string }> {
  let out = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => {
      out += chunk;
      if (process.env['BELAY_TEST_TRANSCRIPT']) process.stderr.write(chunk);
    });
  const [code] = await once(child, 'close');
  return { code, out };
}

/** The objects, and the files on the storage other than its marker. */
export async function contents(stack: Stack): Promise<readonly string[]> {
  const objects = await Promise.all(
    ['mongodb', 'backups', 'restores', 'operations'].map((plural) => listAll(stack.server.api, plural, null)),
  );
  const files = readdirSync(path.join(stack.dir, 'backups'), { recursive: true, withFileTypes: true }).filter(
    (entry) => entry.isFile() && !entry.name.startsWith('.belay-storage-'),
  );
  return [...objects.flat().map(({ metadata }) => metadata.name), ...files.map(({ name }) => name)];
}

/** The result of each check, from its line. */
export const resultsOf = (output: string): Record<string, string> =>
  Object.fromEntries(
    [...output.matchAll(/^(passed|FAILED|skipped) +(\S+)/gm)].map(([, result, name]) => [name, result]),
  );

/** With MongoDB Community and an encrypted storage. */
export const PASSED: Readonly<Record<string, string>> = {
  create: 'passed',
  storage: 'passed',
  failover: 'passed',
  'rolling-restart': 'passed',
  workload: 'passed',
  'backup-logical': 'passed',
  'backup-snapshot': 'passed',
  oplog: 'passed',
  'backup-physical': 'skipped',
  'restore-logical': 'passed',
  'restore-snapshot': 'passed',
  'restore-physical': 'skipped',
  undo: 'passed',
  delete: 'passed',
};
