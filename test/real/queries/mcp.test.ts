/** The official MCP client against a real mongodb-mcp-server and mongod. */
import { globSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import path from 'node:path';
import type { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { ElicitRequestSchema } from '@modelcontextprotocol/sdk/types.js';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { allowedTools } from '../../../src/server/features/mcp/policy.ts';
import { Database, type Fields } from '../../support/database.ts';
import { callTool, connectMcp, mcpBuild, mcpProcesses } from '../../support/mcp.ts';
import { commandOf, Stack } from '../../support/stack.ts';

const BELAY_MCP_DIR = path.dirname(await mcpBuild());
const ROPE = { name: 'rope\u2028ü' };
const dataAccess = { databases: ['shop'], readRole: 'viewer' };

let stack: Stack;
let live: Database;
let viewer: string;
let reader: Client;
let password: string;
let mongods: readonly number[];

const processes = (): readonly number[] => mcpProcesses(stack.server.process.pid);
const toolsOf = async (client: Client) => (await client.listTools()).tools.map(({ name }) => name).sort();
const rolesByUser = async (): Promise<Fields> => {
  const { users } = await live.withClient(
    (client) => client.db('admin').command({ usersInfo: 1, filter: { user: /Mcp/ } }),
    'userAdmin',
  );
  return Object.fromEntries(users.map(({ user, roles }: Fields) => [user, roles]));
};
async function logIn(): Promise<unknown> {
  const login = { ...(await live.login()), connectionString: `mongodb://belayMcpRead:${password}@` };
  return live.commandOn(await live.member({}), { ping: 1 }, login);
}

beforeAll(async () => {
  stack = await Stack.start({ env: { BELAY_MCP_DIR } });
  live = await Database.create(stack, 'live', { type: 'Standalone', dataAccess });
  mongods = stack.mongods();
  await live.withClient(async (client) => {
    for (const db of ['shop', 'payroll', 'admin'])
      await client
        .db(db)
        .collection('items')
        .insertOne({ ...ROPE });
  });
  viewer = (
    await stack.run('token', 'create', 'assistant', '--role', 'viewer', '--namespaces', 'default')
  ).trim();
  reader = await connectMcp(stack, ['live'], viewer);
});
afterAll(() => stack?.stop());

test('A16.1 A16.2 the client reads inside its scope, not outside it, and cannot write', async () => {
  expect(reader.getServerVersion()).toMatchObject({ name: 'MongoDB MCP Server', version: '2.1.1' });
  expect(await toolsOf(reader)).toEqual(allowedTools(false).toSorted());
  expect(await callTool(reader, 'find', { filter: ROPE })).toMatchObject({ documents: [ROPE] });
  await expect(callTool(reader, 'find', { database: 'payroll' })).rejects.toThrow(
    /not authorized.*maxTimeMS/,
  );
  await expect(callTool(reader, 'insert-many', { documents: [{}] })).rejects.toThrow('read-only');
  await expect(callTool(reader, 'aggregate', { pipeline: [{ $out: 'copy' }] })).rejects.toThrow('readOnly');
  await expect(callTool(reader, 'export')).rejects.toThrow('not available');
  await expect(reader.listResources()).rejects.toThrow('not supported');
  expect(await rolesByUser()).toEqual({ belayMcpRead: [{ role: 'read', db: 'shop' }] });
  const { items } = await stack.server.api.get<{ items: Fields[] }>('/api/v1/audit', { actor: 'assistant' });
  expect(items[0]).toMatchObject({ type: 'denial', action: 'export' });
  expect(items.at(-1)).toMatchObject({
    api: 'mcp',
    type: 'data-access',
    action: 'find',
    target: 'MongoDB/live',
    detail: 'user=belayMcpRead database=shop collection=items',
  });
});

test('A16.3 the server has no TCP socket, and its password is in no argument or file', async () => {
  const [pid = 0] = processes();
  const environment = readFileSync(`/proc/${pid}/environ`, 'utf8');
  expect(environment).toContain('MDB_MCP_TELEMETRY=disabled');
  expect(environment).not.toContain('BELAY_');
  password = /belayMcpRead:([^@]+)@/.exec(environment)?.[1] ?? '';
  await logIn();
  expect(commandOf(pid).join(' ')).not.toContain(password);
  const home = readlinkSync(`/proc/${pid}/cwd`);
  expect(statSync(home).mode & 0o777).toBe(0o700);
  expect(readdirSync(home)).toEqual(['db.sock']);
  const files = globSync(`${stack.dir}/**/*.{json,conf,log}`);
  expect(files).not.toEqual([]);
  expect(files.filter((file) => readFileSync(file).includes(password))).toEqual([]);
  const unixSockets = readFileSync(`/proc/${pid}/net/unix`, 'utf8');
  const sockets = readdirSync(`/proc/${pid}/fd`).flatMap(
    (fd) => /^socket:\[(\d+)/.exec(readlinkSync(`/proc/${pid}/fd/${fd}`))?.[1] ?? [],
  );
  expect(sockets.filter((inode) => !unixSockets.includes(` ${inode}`))).toEqual([]);
});

test('A16.3 CRD-11 rotation replaces the sessions and restarts no member', async () => {
  const steps = (await live.journal()).length;
  await live.operate({ type: 'RotateUsers', users: ['belayMcpRead'] });
  await expect(callTool(reader, 'find')).rejects.toMatchObject({ code: 404 });
  await expect(logIn()).rejects.toThrow('Authentication failed');
  await stack.until(() => processes().length === 0, 'the end of the old process');
  reader = await connectMcp(stack, ['live'], viewer);
  expect(await callTool(reader, 'count')).toMatchObject({ count: 1 });
  expect((await live.journal()).slice(steps).map(({ step }) => step)).toEqual(['applyUser']);
  expect(stack.mongods()).toEqual(mongods);
});

test('A16.2 an operator writes once that is enabled, and an empty scope excludes system databases', async () => {
  await expect(connectMcp(stack, ['live', '--read-write'])).rejects.toThrow('spec.dataAccess.readWrite');
  await live.change({ dataAccess: { readRole: 'viewer', readWrite: true } });
  expect(await rolesByUser()).toEqual({
    belayMcpRead: [{ role: 'readAnyDatabase', db: 'admin' }],
    belayMcpReadWrite: [{ role: 'readWriteAnyDatabase', db: 'admin' }],
  });
  await expect(connectMcp(stack, ['live', '--read-write'], viewer)).rejects.toMatchObject({ code: 403 });
  const writer = await connectMcp(stack, ['live', '--read-write']);
  expect(await toolsOf(writer)).toEqual(allowedTools(true).toSorted());
  const large = { text: 'é'.repeat(300_000) };
  await callTool(writer, 'insert-many', { collection: 'large', documents: [large] });
  expect(await callTool(writer, 'find', { collection: 'large' })).toMatchObject({ documents: [large] });
  let confirmation = 'No';
  writer.setRequestHandler(ElicitRequestSchema, () => ({ action: 'accept', content: { confirmation } }));
  await expect(callTool(writer, 'delete-many', { collection: 'large' })).rejects.toThrow('did not confirm');
  confirmation = 'Yes';
  expect(await callTool(writer, 'delete-many', { collection: 'large' })).toMatchObject({ deletedCount: 1 });
  await expect(callTool(writer, 'find', { database: 'admin' })).rejects.toThrow('system database');
  const admin = { db: 'admin', coll: 'items' };
  for (const stage of [
    { $out: admin },
    { $merge: { into: admin } },
    { $lookup: { from: admin, pipeline: [], as: 'a' } },
    { $unionWith: admin },
  ])
    await expect
      .soft(callTool(writer, 'aggregate', { pipeline: [stage] }), JSON.stringify(stage))
      .rejects.toThrow(/internal database|not supported|unknown field/);
});

test('A16.2 disabling drops the users and ends the processes', async () => {
  await live.change({ dataAccess: { enabled: false } });
  expect(await rolesByUser()).toEqual({});
  await expect(callTool(reader, 'find')).rejects.toThrow('not enabled');
  await stack.until(() => processes().length === 0, 'the end of the processes');
  expect(stack.mongods()).toEqual(mongods);
});
