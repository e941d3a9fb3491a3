/** Applies resources of the MongoDB Community and Percona operators with the CLI. */

import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Database } from '../../support/database.ts';
import { withOwnPassword } from '../../support/pages.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { LONG, ROOT, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 2 * LONG, hookTimeout: 4 * LONG });

let stack: Stack;
let backups: string;
let input: string;
beforeAll(async () => {
  stack = await Stack.start({ env: await pbmEnvironment() });
  backups = path.join(stack.dir, 'backups');
  mkdirSync(backups);
  input = ['community', 'percona']
    .map((name) => withOwnPassword(readFileSync(path.join(ROOT, `examples/migration/${name}.yaml`), 'utf8')))
    .join('---\n')
    .replace('/mnt/backups', backups)
    .replace('oplogSpanMin: 5', 'oplogSpanMin: 0.05');
  const { code, err } = await stack.belay(['apply', '--wait', '-f', '-'], input);
  expect(code, err).toBe(0);
});
afterAll(() => stack?.stop());

test.each([
  ['catalog', 'requireTLS'],
  ['ledger', 'preferTLS'],
])('B1.3 %s runs with its options, TLS mode, role and password', async (name, mode) => {
  const database = new Database(stack, name, {});
  expect((await database.command({ getCmdLineOpts: 1 }))['parsed']).toMatchObject({
    net: { tls: { mode } },
    operationProfiling: { slowOpThresholdMs: 250 },
  });
  const user = `${name}-admin-app`;
  expect((await database.login(user)).connectionString).toContain('//app:a-password-of-my-own@');
  await database.withClient(async (client) => {
    const items = client.db('shop').collection('items');
    await items.insertOne({ n: 1 });
    expect(await items.countDocuments()).toBe(1);
    await expect(items.deleteMany()).rejects.toThrow(/not authorized/);
  }, user);
});

test('B1.3 applying the files again changes nothing', async () => {
  const { out } = await stack.belay(['apply', '-f', '-'], input);
  expect(out.match(/ unchanged$/gm), out).toHaveLength(7);
});

test('B1.3 a backup and oplog slices reach the converted storage', async () => {
  await stack.apply({
    apiVersion: 'belay.dev/v1',
    kind: 'Backup',
    metadata: { name: 'first' },
    spec: { mongodbResourceRef: { name: 'ledger' }, type: 'logical' },
  });
  const files = (): string => readdirSync(backups, { recursive: true }).join('\n');
  await stack.until(() => /pbmPitr.*oplog/.test(files()), files);
  expect(files()).toContain('.pbm.json');
});
