/** Data access across TLS settings, failover and sharding. The server is installed on demand from a mirror. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readlinkSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeCertificate, tlsFiles } from '../../support/certificates.ts';
import { Database } from '../../support/database.ts';
import { callTool, connectMcp, mcpBuild, mcpProcesses } from '../../support/mcp.ts';
import { commandOf, LONG, lineOf, Stack } from '../../support/stack.ts';
import { secretOf } from '../../support/suppliedCertificates.ts';

const build = await mcpBuild();
const mirror = mkdtempSync(path.join(os.tmpdir(), 'belay-mirror-'));
const dataAccess = { databases: ['shop'], readWrite: true };
let stack: Stack;

beforeAll(async () => {
  const pack = 'tar -cf mongodb-mcp-server-2.1.1.tar -C "$0" . && sha256sum *.tar > SHA256SUMS';
  await promisify(execFile)('sh', ['-c', pack, build], { cwd: mirror });
  stack = await Stack.start({
    env: { BELAY_MCP_DIR: path.join(mirror, 'installed') },
    server: { args: ['--install-sources', 'mirror', '--install-mirror', mirror] },
  });
}, LONG);
afterAll(async () => {
  await stack?.stop();
  rmSync(mirror, { recursive: true, force: true });
}, LONG);

async function expectWrite(client: Client, collection: string): Promise<void> {
  await callTool(client, 'insert-many', { collection, documents: [{}] });
  expect(await callTool(client, 'count', { collection })).toMatchObject({ count: 1 });
}

test('A16.4 one session follows the database through every TLS mode', { timeout: 2 * LONG }, async () => {
  const installed = lineOf(stack.server.process, 'mongodb-mcp-server 2.1.1: verifying');
  const spec = { type: 'Standalone', dataAccess, maintenance: { interruption: 'Allowed' } };
  const modes = await Database.create(stack, 'modes', spec);
  await installed;
  const client = await connectMcp(stack, ['modes', '--read-write']);
  for (const mode of ['requireTLS', 'preferTLS', 'allowTLS', 'disabled']) {
    await modes.change({ security: { tls: { mode } } });
    await expectWrite(client, mode);
  }
  await modes.delete();
});

test('a session follows a failover', { timeout: LONG }, async () => {
  const set = await Database.create(stack, 'set', { type: 'ReplicaSet', members: 3, dataAccess });
  const client = await connectMcp(stack, ['set', '--read-write']);
  await expectWrite(client, 'before');
  const { name } = await set.member({ state: 'PRIMARY' });
  await set.command({ replSetStepDown: 120 });
  await stack.until(async () => ((await set.status()).primary ?? name) !== name, 'a new primary');
  expect(
    await callTool(client, 'update-many', { collection: 'before', update: { $set: { a: 1 } } }),
  ).toMatchObject({ modifiedCount: 1 });
  await set.delete();
});

test('A16.2 A16.4 a sharded cluster with supplied and required client certificates', {
  timeout: LONG,
}, async () => {
  await stack.apply(secretOf('prod-big-cert', await tlsFiles(await makeCertificate('own'))));
  const big = await Database.create(stack, 'big', {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    dataAccess,
    maintenance: { interruption: 'Allowed' },
    security: {
      tls: { certsSecretPrefix: 'prod' },
      authentication: { requireClientTLSAuthentication: true },
    },
  });
  const client = await connectMcp(stack, ['big', '--read-write']);
  await expectWrite(client, 'before');
  await expect(callTool(client, 'find', { database: 'payroll' })).rejects.toThrow('not authorized');
  const pids = stack.mongods();
  expect((await big.operate({ type: 'RotateUsers' })).message).toContain('7 passwords');
  await expect(callTool(client, 'find')).rejects.toMatchObject({ code: 404 });
  await stack.until(
    () => mcpProcesses(stack.server.process.pid).length === 0,
    'the end of the old processes',
  );
  await expectWrite(await connectMcp(stack, ['big', '--read-write']), 'after');
  expect(stack.mongods()).toEqual(pids);
});

test('the server ends with a control plane that is killed', async () => {
  const [pid = 0] = mcpProcesses(stack.server.process.pid);
  const home = readlinkSync(`/proc/${pid}/cwd`);
  expect(path.basename(home)).toMatch(/^belay-mcp-/);
  stack.server.process.kill('SIGKILL');
  await stack.until(() => commandOf(pid).join('') === '', 'the end of the MCP server');
  rmSync(home, { recursive: true });
});
