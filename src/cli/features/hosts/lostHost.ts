/** `belay host lost` sets the Host's `spec.lost`. */

import { getObject } from '../../core/connection/client.ts';
import { type Context, printResult } from '../../core/context.ts';
import { confirm } from '../../core/input/confirm.ts';
import { inLine } from '../../core/output.ts';

export async function declareLost(
  context: Context,
  name: string,
  { undo, yes }: { readonly undo?: boolean; readonly yes?: boolean },
): Promise<void> {
  const { client } = context;
  const members = (await getObject(client, 'hosts', 'default', name)).status?.members?.join(', ') ?? '';
  if (!undo && !yes && members !== '')
    await confirm(
      context,
      `gives up the data of ${members} on host ${name}`,
      'make sure that the host is down, then add --yes',
    );
  const host = await client.call('PATCH namespaces/{ns}/hosts/{name}', {
    params: { ns: 'default', name },
    body: { spec: { lost: undo ? null : true } },
  });
  const next = members === '' ? '' : `; to be replaced: ${members}`;
  const text = `host ${name} ${undo ? 'is no longer lost' : `is lost${next}`}`;
  await printResult(context, host, inLine(text));
}
