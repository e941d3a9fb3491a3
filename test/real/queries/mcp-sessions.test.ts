/** Real MCP server processes under a manual clock. */
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import { MCP_ENTRY } from '../../../src/server/features/mcp/installation.ts';
import {
  MAX_PROCESSES_PER_TOKEN,
  PROCESS_IDLE,
  SESSION_IDLE,
} from '../../../src/server/features/mcp/limits.ts';
import { mcpBuild, mcpProcesses } from '../../support/mcp.ts';
import { type Json, makeApi, ORDERS, orders } from '../../support/server/rig.ts';
import { PATIENCE } from '../../support/stack.ts';

const entry = path.join(await mcpBuild(), MCP_ENTRY);
const HELLO = { protocolVersion: '2025-06-18', capabilities: {}, clientInfo: { name: 'test', version: '1' } };

test('processes are bounded, stop when idle, and start again for the same session', async () => {
  const api = await makeApi(() => ({ mcp: { entry: async () => entry } }));
  onTestFinished(() => api.close());
  await api.call('POST', '/api/v1/apply', { body: orders({ dataAccess: {} }) });
  await api.clock.advance(10 * SECOND);
  const send = (session: unknown, method: string, params: Json = {}) =>
    api.call('POST', `${ORDERS}/mcp`, {
      headers: { 'mcp-session-id': String(session) },
      body: { jsonrpc: '2.0', id: 1, method, params },
    });
  const expectProcesses = (count: number) =>
    expect.poll(() => mcpProcesses(process.pid), { timeout: PATIENCE }).toHaveLength(count);

  const all = await Promise.all(
    Array.from({ length: MAX_PROCESSES_PER_TOKEN + 1 }, () => send('', 'initialize', HELLO)),
  );
  expect(all.map(({ status }) => status).sort()).toEqual([200, 200, 200, 429]);
  const session = (await send('', 'initialize', HELLO)).headers['mcp-session-id'];
  await expectProcesses(MAX_PROCESSES_PER_TOKEN);
  await api.clock.advance(PROCESS_IDLE + 10 * SECOND);
  await expectProcesses(0);
  expect((await send(session, 'tools/list')).text).toContain('"find"');

  // These agents have no tunnels.
  expect((await send(session, 'tools/call', { name: 'list-databases' })).text).toContain(
    'does not relay connections',
  );
  vi.spyOn(api.store, 'appendAudit').mockRejectedValueOnce(new Error('disk full'));
  expect((await send(session, 'tools/call', { name: 'list-databases' })).status).toBe(500);

  api.clock.jump(SESSION_IDLE);
  await api.clock.advance(10 * SECOND);
  expect((await send(session, 'ping')).status).toBe(404);
});
