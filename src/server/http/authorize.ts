/** Authenticates a request by bearer token or session cookie, and checks the route's role and scope. */

import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Route } from '../../api/route.ts';
import { permanent } from '../../base/error.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { type Identity, includesRole, namespacesWith, requireRole } from '../../security/grants.ts';
import type { ApiDeps } from '../deps.ts';
import { readCookie, requireCsrfToken } from './cookies.ts';

/** Polled, because another control plane may revoke the credential. */
const RECHECK_EVERY: Millis = 5 * SECOND;

const SCRAPER: Identity = { id: 'metrics', name: 'metrics token', role: 'viewer' };

const identities = new WeakMap<FastifyRequest, Identity>();

/** Null before authentication. */
export const identityOf = (request: FastifyRequest): Identity | null => identities.get(request) ?? null;

export const scopeOf = ({ scope, route }: Route): NonNullable<Route['scope']> =>
  scope ?? (route.includes('{ns}') ? 'namespace' : 'cluster');

export const namespaceOf = (request: FastifyRequest, route: Route): string | null =>
  (scopeOf(route) === 'namespace' && (request.params as { readonly ns?: string }).ns) || null;

export const bearerOf = (request: FastifyRequest): string | undefined =>
  /^Bearer (\S+)\s*$/i.exec(request.headers.authorization ?? '')?.[1];

export const isRead = ({ method }: FastifyRequest): boolean => method === 'GET' || method === 'HEAD';

export function isDryRun(request: FastifyRequest, route: Route): boolean {
  const asked = (request.query as Readonly<Record<string, unknown>>)['dryRun'];
  return asked !== undefined && route.query?.['dryRun'] !== undefined;
}

/** The identity may be limited to namespaces. */
export async function authenticate(deps: ApiDeps, request: FastifyRequest): Promise<Identity> {
  const bearer = bearerOf(request);
  const token = bearer ?? readCookie(deps, request, 'session');
  if (token === undefined)
    throw permanent(
      'Unauthorized',
      'no token was sent',
      'use --token, BELAY_TOKEN, or the profile that belay up writes once it has started',
    );
  const { identity } = await deps.tokens.identify(token, bearer === undefined ? 'session' : 'api');
  identities.set(request, identity);
  if (bearer === undefined && !isRead(request)) requireCsrfToken(request, token);
  return identity;
}

export async function authorize(deps: ApiDeps, reply: FastifyReply, route: Route): Promise<void> {
  if (route.role === 'anyone') return;
  const { request } = reply;
  const bearer = route.acceptsMetricsToken && bearerOf(request);
  if (bearer && (await deps.isMetricsToken?.(bearer))) return void identities.set(request, SCRAPER);
  const identity = await authenticate(deps, request);
  const needed = isDryRun(request, route) ? 'viewer' : route.role;
  if (scopeOf(route) !== 'handler') requireRole(identity, needed, namespaceOf(request, route), route.summary);
  // The role is missing everywhere, and one of the caller's own namespaces would do.
  else if (!includesRole(identity.role, needed))
    requireRole(identity, needed, namespacesWith(identity, 'viewer')?.[0] ?? null, route.summary);
  closeWhenRevoked(deps, reply);
}

/** Ends any streaming response whose credential can no longer be verified. The client learns why when it reconnects. */
function closeWhenRevoked(deps: ApiDeps, { raw, request }: FastifyReply): void {
  let cancel = (): void => {};
  const schedule = (): void => {
    if (raw.destroyed || raw.writableEnded) return;
    cancel = deps.clock.at(deps.clock.now() + RECHECK_EVERY, () => {
      if (raw.headersSent) authenticate(deps, request).then(schedule, () => raw.destroy());
      else schedule();
    });
  };
  schedule();
  raw.once('close', () => cancel());
}
