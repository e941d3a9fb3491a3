/** A client that Hey API generates from the published OpenAPI document, in a program that is type-checked against it. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { createClient } from '@hey-api/openapi-ts';
import { expect, onTestFinished, test } from 'vitest';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';

const PROGRAM = `
import { client } from './belay/client.gen.js';
import { createBackup, createMongoDb, listBackup, readBackup, readMongoDb } from './belay/index.js';

declare const process: { env: Record<string, string> };
client.setConfig({ baseUrl: process.env.URL, headers: { authorization: 'Bearer ' + process.env.TOKEN }, throwOnError: true });
const pause = () => new Promise((resolve) => setTimeout(resolve, 500));
const [apiVersion, ns, name] = ['belay.dev/v1', 'default', 'orders'] as const;

await createMongoDb({
  path: { ns },
  body: {
    apiVersion,
    kind: 'MongoDB',
    metadata: { name },
    spec: { type: 'ReplicaSet', members: 1, version: '${MONGODB_7}', backup: { storage: 'disk', schedules: [] } },
  },
});
while ((await readMongoDb({ path: { ns, name } })).data?.status?.phase !== 'Ready') await pause();

await createBackup({
  path: { ns },
  body: { apiVersion, kind: 'Backup', metadata: { name: 'first' }, spec: { mongodbResourceRef: { name }, type: 'logical' } },
});
while (!(await readBackup({ path: { ns, name: 'first' } })).data?.status?.finishedAt) await pause();

const { data } = await listBackup({ path: { ns } });
for (const backup of data?.items ?? []) console.log(backup.metadata.name, backup.spec.mongodbResourceRef.name, backup.status?.state);
`;

test('a generated client creates a database, waits for it and lists its backups', async ({ signal }) => {
  const stack = await startWithPassword();
  onTestFinished(() => stack.stop());
  const cwd = `${stack.dir}/program`;
  await createClient({
    input: resolve('docs/reference/openapi.json'),
    output: { path: `${cwd}/belay`, module: { extension: '.js' } },
    logs: { level: 'silent', file: false },
  });
  writeFileSync(`${cwd}/package.json`, '{"type": "module"}');
  writeFileSync(`${cwd}/main.ts`, PROGRAM);
  const env = { URL: stack.server.url, TOKEN: stack.server.token };
  const node = (...args: string[]) =>
    promisify(execFile)(process.execPath, args, { cwd, env, signal }).catch(({ stdout, stderr }) =>
      expect.unreachable(stdout + stderr),
    );

  await node(resolve('node_modules/typescript7/bin/tsc'), '--strict', '--module', 'nodenext', 'main.ts');

  expect((await node('main.js')).stdout).toBe('first orders Succeeded\n');
});
