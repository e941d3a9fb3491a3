import { loopbackWarning } from '../../../base/address.ts';
import { getObject } from '../../core/connection/client.ts';
import { type Context, printData, printResult, structured } from '../../core/context.ts';
import { confirmPurpose } from '../../core/input/losses.ts';
import { inLine } from '../../core/output.ts';

/** `belay host token`: prints the command that joins a host, with a single-use token. */
export async function hostToken(
  context: Context,
  host: string | undefined,
  { ttl, setup }: { readonly ttl: number; readonly setup?: boolean },
): Promise<void> {
  const joinToken = await context.client.call('POST join-tokens', {
    body: { host, ttlSeconds: Math.round(ttl / 1000) },
  });
  if (structured(context)) return printData(context, joinToken);
  const command = setup
    ? 'sudo --preserve-env=BELAY_JOIN_TOKEN belay setup agent'
    : 'belay agent --data /var/lib/belay/agent';
  const name = host === undefined ? '' : ` --name ${host}`;
  const warning = loopbackWarning(joinToken.urls);
  if (warning !== null) context.terminal.err(`warning: ${warning}`);
  context.terminal.err(`single-use token, valid until ${joinToken.expiresAt}; on the host, run:`);
  context.terminal.out(
    `BELAY_JOIN_TOKEN=${joinToken.token} ${command} --server ${joinToken.urls.join(' ')} --ca-fingerprint ${joinToken.caFingerprint}${name}`,
  );
}

/** `belay host lost` sets the Host's `spec.lost`. */
export async function declareLost(
  context: Context,
  name: string,
  { undo, yes }: { readonly undo?: boolean; readonly yes?: boolean },
): Promise<void> {
  const { client } = context;
  const members = (await getObject(client, 'hosts', 'default', name)).status?.members?.join(', ') ?? '';
  const request = { params: { ns: 'default', name }, body: { spec: { lost: undo ? null : true } } };
  const { losses } = await client.call('PATCH namespaces/{ns}/hosts/{name}', {
    ...request,
    query: { dryRun: 'plan' },
  });
  await confirmPurpose(context, losses, { yes }, 'make sure that the host is down, then add --yes');
  const host = await client.call('PATCH namespaces/{ns}/hosts/{name}', request);
  const next = members === '' ? '' : `; to be replaced: ${members}`;
  const text = `host ${name} ${undo ? 'is no longer lost' : `is lost${next}`}`;
  await printResult(context, host, inLine(text));
}
