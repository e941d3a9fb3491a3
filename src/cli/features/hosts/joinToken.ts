import { loopbackWarning } from '../../../base/address.ts';
import { type Context, printData, structured } from '../../core/context.ts';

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
