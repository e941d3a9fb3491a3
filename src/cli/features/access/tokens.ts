import { loopbackWarning } from '../../../base/address.ts';
import { formatGrants, type Grants } from '../../../security/grants.ts';
import { type Context, structured } from '../../core/context.ts';
import { age, asText, table } from '../../core/output.ts';

interface JoinToken {
  readonly token: string;
  readonly expiresAt: string;
  readonly urls: readonly string[];
  readonly caFingerprint: string;
}

/** `belay host token`: prints the command that joins a host, with a single-use token. */
export async function hostToken(
  context: Context,
  host: string | undefined,
  ttlMillis: number,
  setup: boolean,
): Promise<void> {
  const joinToken = await context.client.request<JoinToken>('POST', '/api/v1/join-tokens', {
    body: { ...(host === undefined ? {} : { host }), ttlSeconds: Math.round(ttlMillis / 1000) },
  });
  const format = structured(context);
  if (format !== null) {
    context.terminal.out(await asText(joinToken, format));
    return;
  }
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

interface TokenRow {
  readonly id: string;
  readonly name: string;
  readonly role: string;
  /** Absent from older control planes. */
  readonly grants?: Grants;
  readonly createdAt: string;
  readonly expiresAt: string | null;
}

/** `belay token create`. Only the token goes to stdout, so that it can be redirected to a file. */
export async function createToken(
  context: Context,
  name: string,
  role: string,
  ttlMillis: number | undefined,
  flags: { readonly namespaces: string | undefined; readonly namespace: string | undefined },
): Promise<void> {
  const namespaces = flags.namespaces?.split(',');
  if (flags.namespace !== undefined && namespaces === undefined)
    context.terminal.err(`warning: -n does not limit a token; for that, use --namespaces ${flags.namespace}`);
  const created = await context.client.request<{ id: string; token: string }>('POST', '/api/v1/tokens', {
    body: {
      name,
      role,
      namespaces,
      ...(ttlMillis === undefined ? {} : { ttlSeconds: Math.round(ttlMillis / 1000) }),
    },
  });
  const format = structured(context);
  if (format !== null) {
    context.terminal.out(await asText(created, format));
    return;
  }
  context.terminal.err(`token ${created.id} (${role}); save it now, it will not be shown again`);
  context.terminal.out(created.token);
}

/** `belay token list`. */
export async function listTokens(context: Context, sessions: boolean): Promise<void> {
  const { items } = await context.client.get<{ items: readonly TokenRow[] }>(
    '/api/v1/tokens',
    sessions ? { sessions: 'true' } : {},
  );
  const format = structured(context);
  if (format !== null) context.terminal.out(await asText(items, format));
  else if (context.output === 'name') for (const { id } of items) context.terminal.out(id);
  else
    context.terminal.out(
      table(
        ['ID', 'NAME', 'ROLE', 'EXPIRES', 'AGE'],
        items.map((t) => [
          t.id,
          t.name,
          t.grants ? formatGrants(t.grants) : t.role,
          t.expiresAt ?? 'never',
          age(t.createdAt, context.now()),
        ]),
      ),
    );
}

/** `belay token revoke`. */
export async function revokeToken(context: Context, id: string): Promise<void> {
  await context.client.request('DELETE', `/api/v1/tokens/${encodeURIComponent(id)}`);
  context.terminal.out(context.output === 'name' ? id : `token ${id} revoked`);
}
