/** `belay console`, `belay audit` and `belay token`. */

import { tokenLines } from '../../../api/lockOutText.ts';
import type { Role } from '../../../base/access.ts';
import { belay } from '../../../base/commandLine.ts';
import type { Millis } from '../../../base/units.ts';
import { formatGrants } from '../../../security/grants.ts';
import { type Context, inform, printData, structured, targetOf, warn } from '../../core/context.ts';
import { type Options, text } from '../../core/options.ts';
import { age, inLine, table } from '../../core/output.ts';
import { timestampOf } from '../../core/time.ts';

export async function consoleLink(context: Context): Promise<void> {
  const { client, terminal } = context;
  const link = await client.call('POST sign-in-links');
  const url = link.url ?? client.url + link.path;
  if (structured(context)) return printData(context, { url, expiresAt: link.expiresAt });
  inform(context, `single-use link, valid until ${link.expiresAt}`);
  terminal.out(url);
}

const COLUMNS = ['time', 'type', 'actor', 'action', 'namespace', 'target'] as const;
const WIDE_COLUMNS = ['id', 'api', 'credential', 'address'] as const;

/** Without -n or an object, covers every namespace that the caller administers. */
export async function audit(context: Context, options: Options, words: readonly string[]): Promise<void> {
  const { client, terminal } = context;
  const object = words.length === 0 ? undefined : await targetOf(words);
  const given = (option: string): string | undefined => {
    const value = text(options, option);
    return value === undefined ? undefined : timestampOf(option, value, context.now());
  };
  const page = await client.call('GET audit', {
    query: {
      namespace: (object?.kind.namespaced ?? 'namespace' in options) ? context.namespace : undefined,
      target: object && `${object.kind.kind}/${object.name}`,
      actor: text(options, 'actor'),
      type: text(options, 'type'),
      since: given('since'),
      until: given('until'),
      limit: String(options['limit']),
      continue: text(options, 'continue'),
    },
  });
  const columns = [...COLUMNS, ...(context.output === 'wide' ? WIDE_COLUMNS : []), 'detail'] as const;
  const headings = columns.map((column) => column.toUpperCase());
  const rows = page.items.map((record) => columns.map((column) => record[column] || '–'));
  if (structured(context)) await printData(context, page.items);
  else if (rows.length === 0) terminal.err('no audit records match');
  else terminal.out(table(headings, rows));
  if (page.continue !== null) inform(context, `for older records, add --continue ${page.continue}`);
}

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
  const rows = items.map(({ id, name, grants, expiresAt, createdAt, disabled }) => [
    id,
    name,
    formatGrants(grants),
    disabled ? 'disabled' : (expiresAt ?? 'never'),
    age(createdAt, context.now()),
  ]);
  context.terminal.out(table(['ID', 'NAME', 'ROLE', 'EXPIRES', 'AGE'], rows));
}

/** `belay token revoke`. */
export async function revokeToken(context: Context, id: string): Promise<void> {
  const { client, terminal } = context;
  // The token may be the caller's own, so this comes first. Its failure must not keep the token valid.
  const plan = await client
    .call('POST lock-outs', { body: { tokens: [id] }, query: { dryRun: 'true' } })
    .catch(() => null);
  await client.call('DELETE tokens/{id}', { params: { id } });
  terminal.out(context.output === 'name' ? id : `token ${id} revoked`);
  const [token] = plan?.tokens ?? [];
  if (token === undefined)
    return warn(context, `to see what it has read and created: ${belay(null, 'lock-out', '--token', id)}`);
  for (const line of tokenLines(token, false).slice(1)) inform(context, inLine(line));
  if (token.secrets.some(({ user }) => user !== undefined))
    inform(
      context,
      `to replace these passwords: ${belay(null, 'lock-out', '--token', id, '--replace-secrets')}`,
    );
}
