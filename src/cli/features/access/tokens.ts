import type { Role } from '../../../base/access.ts';
import { formatGrants } from '../../../security/grants.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import { age, table } from '../../core/output.ts';

interface TokenFlags {
  readonly role: Role;
  readonly ttl?: Millis;
  readonly namespaces?: string;
  readonly namespace?: string;
}

/** `belay token create`. Only the token goes to stdout, so that it can be redirected to a file. */
export async function createToken(context: Context, name: string, flags: TokenFlags): Promise<void> {
  const { role, ttl } = flags;
  const namespaces = flags.namespaces?.split(',');
  if (flags.namespace !== undefined && namespaces === undefined)
    context.terminal.err(`warning: -n does not limit a token; for that, use --namespaces ${flags.namespace}`);
  const created = await context.client.call('POST tokens', {
    body: { name, role, namespaces, ttlSeconds: ttl && Math.round(ttl / 1000) },
  });
  if (structured(context)) return printData(context, created);
  context.terminal.err(`token ${created.id} (${role}); save it now, it will not be shown again`);
  context.terminal.out(created.token);
}

/** `belay token list`. */
export async function listTokens(context: Context, sessions: boolean): Promise<void> {
  const { items } = await context.client.call('GET tokens', { query: { sessions: sessions || undefined } });
  if (structured(context)) return printData(context, items);
  if (context.output === 'name') return items.forEach(({ id }) => void context.terminal.out(id));
  const rows = items.map(({ id, name, grants, role, expiresAt, createdAt }) => [
    id,
    name,
    // Older control planes report no grants.
    grants ? formatGrants(grants) : (role ?? ''),
    expiresAt ?? 'never',
    age(createdAt, context.now()),
  ]);
  context.terminal.out(table(['ID', 'NAME', 'ROLE', 'EXPIRES', 'AGE'], rows));
}

/** `belay token revoke`. */
export async function revokeToken(context: Context, id: string): Promise<void> {
  await context.client.call('DELETE tokens/{id}', { params: { id } });
  context.terminal.out(context.output === 'name' ? id : `token ${id} revoked`);
}
