/** `belay token confirm`. */

import { usage } from '../../../base/error.ts';
import { type Context, printData, structured } from '../../core/context.ts';

interface Disabled {
  readonly id: string;
  readonly name: string;
}

async function listDisabled({ client }: Context): Promise<readonly Disabled[]> {
  const [tokens, keys] = await Promise.all([client.call('GET tokens'), client.call('GET api-keys')]);
  return [
    ...tokens.items.filter(({ disabled }) => disabled),
    ...keys.items.flatMap((key) => (key.disabled ? { id: key.publicKey, name: key.description } : [])),
  ];
}

export async function confirmTokens(context: Context, named: readonly string[], all: boolean): Promise<void> {
  const { client, terminal } = context;
  if (all && named.length > 0) throw usage('ids cannot be combined with --all');
  const disabled = await listDisabled(context);
  const ids = all ? disabled.map(({ id }) => id) : named;
  if (ids.length === 0 && disabled.length > 0)
    throw usage(
      `these are disabled: ${disabled.map(({ id, name }) => `${id} (${name})`).join(', ')}`,
      'name the ids that are still valid, or add --all',
    );
  for (const id of ids) {
    await client.call('POST tokens/{id}/confirm', { params: { id } });
    if (!structured(context)) terminal.out(context.output === 'name' ? id : `${id} enabled`);
  }
  if (structured(context)) return printData(context, ids);
  if (ids.length === 0) terminal.err('no token or API key is disabled');
}
