/** `belay api-key`: keys for the Ops Manager API. */

import { type Context, printData, printResult, structured } from '../../core/context.ts';
import { flag, type Options, text } from '../../core/options.ts';
import { age, table } from '../../core/output.ts';

/** The output suits a shell and `kubectl create secret --from-env-file`. */
export async function createApiKey(context: Context, description: string, options: Options): Promise<void> {
  const organization = flag(options, 'global') ? null : text(options, 'org');
  const namespaces = (text(options, 'namespaces') ?? text(options, 'namespace'))?.split(',');
  const body = { description, organization, namespaces, readOnly: flag(options, 'readOnly') };
  const key = await context.client.call('POST api-keys', { body });
  if (structured(context)) return printData(context, key);
  context.terminal.err('save the private key now; it will not be shown again');
  context.terminal.out(`orgId=${key.orgId ?? ''}\npublicKey=${key.publicKey}\nprivateKey=${key.privateKey}`);
}

export async function listApiKeys(context: Context): Promise<void> {
  const { items } = await context.client.call('GET api-keys');
  const rows = items.map((key) => [
    key.publicKey,
    key.description,
    key.orgId ?? 'all',
    key.namespaces?.join(',') ?? 'all',
    key.disabled ? 'disabled' : key.readOnly ? 'read-only' : 'read-write',
    age(key.createdAt, context.now()),
  ]);
  const headings = ['PUBLIC KEY', 'DESCRIPTION', 'ORGANISATION', 'NAMESPACES', 'ACCESS', 'AGE'];
  await printResult(context, items, table(headings, rows));
}

export async function revokeApiKey(context: Context, publicKey: string): Promise<void> {
  await context.client.call('DELETE api-keys/{id}', { params: { id: publicKey } });
  context.terminal.out(`API key ${publicKey} revoked`);
}
