import type { Role } from '../../../base/access.ts';
import { formatGrants } from '../../../security/grants.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import { age, table } from '../../core/output.ts';

/** `belay token create`. Only the token goes to stdout, so that it can be redirected to a file. */
export async function createToken(
  context: Context,
  name: string,
  role: Role,
  ttlMillis: number | undefined,
  flags: { readonly namespaces: string | undefined; readonly namespace: string | undefined },
): Promise<void> {
  const namespaces = flags.namespaces?.split(',');
  if (flags.namespace !== undefined && namespaces === undefined)
    context.terminal.err(`warning: -n does not limit a token; for that, use --namespaces ${flags.namespace}`);
  const created = await context.client.call('POST tokens', {
    body: { name, role, namespaces, ttlSeconds: ttlMillis && Math.round(ttlMillis / 1000) },
  });
  if (structured(context)) return printData(context, created);
  context.terminal.err(`token ${created.id} (${role}); save it now, it will not be shown again`);
  context.terminal.out(created.token);
}

/** `belay token list`. */
export async function listTokens(context: Context, sessions: boolean): Promise<void> {
  const { items } = await context.client.call('GET tokens', { query: { sessions: sessions || undefined } });
  if (structured(context)) await printData(context, items);
  else if (context.output === 'name') for (const { id } of items) context.terminal.out(id);
  else
    context.terminal.out(
      table(
        ['ID', 'NAME', 'ROLE', 'EXPIRES', 'AGE'],
        items.map((t) => [
          t.id,
          t.name,
          // Older control planes report no grants.
          t.grants ? formatGrants(t.grants) : (t.role ?? ''),
          t.expiresAt ?? 'never',
          age(t.createdAt, context.now()),
        ]),
      ),
    );
}

/** `belay token revoke`. */
export async function revokeToken(context: Context, id: string): Promise<void> {
  await context.client.call('DELETE tokens/{id}', { params: { id } });
  context.terminal.out(context.output === 'name' ? id : `token ${id} revoked`);
}
