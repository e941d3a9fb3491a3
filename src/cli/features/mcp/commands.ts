import { tokenCommand } from '../../../base/commandLine.ts';
import { refused, usage } from '../../../base/error.ts';
import { readSecretFile } from '../../../security/secretFile.ts';
import { getObject, objectPath } from '../../core/connection/client.ts';
import { type Context, databaseName, printData } from '../../core/context.ts';

const TOKEN_VARIABLE = 'BELAY_MCP_TOKEN';

/** `belay mcp config`. It never prints the caller's own token. */
export async function printConfig(
  context: Context,
  given: string,
  write: boolean,
  tokenFile: string | undefined,
): Promise<void> {
  const { client, namespace, terminal } = context;
  const name = databaseName(given);
  const path = objectPath('mongodb', namespace, name);
  const access = (await getObject(client, 'mongodb', namespace, name)).spec.dataAccess;
  if (!access?.enabled || (write && !access.readWrite))
    throw refused(
      `${write ? 'read-write ' : ''}data access is not enabled for ${name}`,
      `set spec.dataAccess.${access?.enabled ? 'readWrite' : 'enabled'} to true`,
    );
  const server = {
    type: 'http',
    url: `${client.url}${path}/mcp${write ? '/read-write' : ''}`,
    headers: {
      Authorization: `Bearer ${tokenFile === undefined ? `\${${TOKEN_VARIABLE}}` : await readToken(tokenFile)}`,
    },
  };
  const mcpServers = { [write ? `${name}-read-write` : name]: server };
  await printData(context, { mcpServers });
  if (context.quiet) return;
  const role = write ? 'operator' : (access.readRole ?? 'operator');
  if (tokenFile === undefined)
    terminal.err(`Set ${TOKEN_VARIABLE} to the output of: ${tokenCommand(role, namespace, 'assistant')}`);
  if (client.url.startsWith('https:'))
    terminal.err(
      "The client must trust the API's CA; for Node.js clients, set NODE_EXTRA_CA_CERTS to its file.",
    );
}

async function readToken(file: string): Promise<string> {
  const token = await readSecretFile(file, 'key');
  if (token.ok && /^belay_\S+$/.test(token.value)) return token.value;
  throw usage(
    `cannot read the file in --embed-token: it ${token.ok ? 'does not contain one token' : token.error}`,
    'write the output of belay token create to a file, and pass its path',
  );
}
