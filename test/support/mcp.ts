/** The real mongodb-mcp-server, installed into the cache on first use, and the official client. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { mcpInstaller } from '../../src/cli/features/install/mcpInstaller.ts';
import { MCP_ENTRY, MCP_VERSION } from '../../src/server/features/mcp/installation.ts';
import type { Fields } from './database.ts';
import { commandOf, PATIENCE, type Stack } from './stack.ts';

export async function mcpBuild(): Promise<string> {
  const installer = mcpInstaller({ installSources: 'mirror,npm' }, process.env);
  const cached = path.join(String(installer.directories[0]), MCP_VERSION);
  return existsSync(cached) ? cached : installer.install(MCP_VERSION);
}

/** Connects with the configuration that `belay mcp config ...words` prints. */
export async function connectMcp(
  stack: Stack,
  words: readonly string[],
  token = stack.server.token,
): Promise<Client> {
  const { mcpServers } = JSON.parse(await stack.run('mcp', 'config', ...words));
  const { url, headers } = Object.values(mcpServers)[0] as {
    url: string;
    headers: { Authorization: string };
  };
  const requestInit = {
    headers: { Authorization: headers.Authorization.replace(/\$\{BELAY_MCP_TOKEN\}/, token) },
  };
  const client = new Client({ name: 'test', version: '1' }, { capabilities: { elicitation: { form: {} } } });
  await client.connect(new StreamableHTTPClientTransport(new URL(url), { requestInit }) as Transport, {
    timeout: PATIENCE,
  });
  return client;
}

/** Calls a tool, by default on `shop.items`. Throws the text of a failure. */
export async function callTool(client: Client, name: string, fields: Fields = {}): Promise<Fields> {
  const place = { connectionId: 'preconfigured', database: 'shop', collection: 'items' };
  const result = await client.callTool({ name, arguments: { ...place, ...fields } }, undefined, {
    timeout: PATIENCE,
  });
  if (result.isError) throw new Error(JSON.stringify(result.content));
  return result.structuredContent as Fields;
}

/** The MCP servers that this process has started. */
export const mcpProcesses = (parent: number | undefined): readonly number[] =>
  readdirSync('/proc')
    .map(Number)
    .filter((pid) => {
      try {
        return (
          commandOf(pid).join(' ').includes(MCP_ENTRY) &&
          readFileSync(`/proc/${pid}/status`, 'utf8').includes(`PPid:\t${parent}\n`)
        );
      } catch {
        return false;
      }
    });
