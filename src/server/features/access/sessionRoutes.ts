/** Browser sessions, which begin with an API token, a sign-in link or OIDC. */

import { SESSIONS, type Session } from '../../../api/access.ts';
import { asBelayError, BelayError, notFound, permanent } from '../../../base/error.ts';
import { HOUR, MINUTE } from '../../../base/units.ts';
import type { Grants } from '../../../security/grants.ts';
import type { Credential } from '../../../security/tokens.ts';
import { OidcClient } from '../../auth/oidc.ts';
import { createSignInLink } from '../../auth/signInLink.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { bearerOf } from '../../http/authorize.ts';
import { clearCookie, csrfTokenOf, readCookie, requireSameOrigin, setCookie } from '../../http/cookies.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';

const OIDC = '/api/v1/session/oidc';
const CALLBACK = `${OIDC}/callback`;
const SESSION_LIFE = 12 * HOUR;
const OIDC_FLOW_LIFE = 10 * MINUTE;

export function sessionRoutes(deps: ApiDeps): readonly Endpoint[] {
  const oidc = deps.signIn?.oidc && new OidcClient(deps.signIn.oidc);
  const redirect =
    (step: (call: Call, client: OidcClient) => Promise<string>) =>
    async (call: Call): Promise<void> => {
      if (oidc === undefined)
        throw notFound('OIDC is not configured', 'start the control plane with --oidc-issuer');
      await limitRate(call);
      const location = await step(call, oidc).catch((failure: unknown) => {
        const { code, message } = asBelayError(failure);
        deps.log.warn('sign-in failed', { code, message });
        noteAudit(call.request, { type: 'denial', detail: message });
        return `/#sign-in-error=${code}`;
      });
      call.reply.header('location', location);
    };
  return implement(SESSIONS, {
    readSession: (call) => present(deps, call, readCookie(deps, call.request, 'session')),
    signIn: async (call) => {
      requireSameOrigin(call.request);
      await limitRate(call);
      const { token } = call.body;
      const kind = token.startsWith('belay_link_') ? 'link' : 'api';
      const { identity, parent = identity.id } = await deps.tokens.identify(token, kind);
      noteAudit(call.request, {
        regarding: `Token/${parent}`,
        detail: `with ${kind === 'link' ? 'a link from ' : ''}token ${parent}`,
      });
      return present(deps, call, await startSession(deps, call, identity, parent));
    },
    signOut: async (call) => {
      noteAudit(call.request, { skip: !(await endSession(deps, call)) });
      clearCookie(deps, call.reply, 'session');
    },
    createSignInLink: async ({ request }) => {
      const bearer = bearerOf(request);
      // A session could otherwise prolong itself.
      if (bearer === undefined)
        throw permanent('Forbidden', 'a session cannot create sign-in links', 'send an API token');
      const link = await createSignInLink(deps.tokens, bearer);
      return { ...link, url: deps.signIn?.consoleUrl?.concat(link.path) ?? null };
    },
    beginOidcSignIn: redirect(async (call, client) => {
      const { url, flow } = await client.begin(originOf(deps, call) + CALLBACK);
      setCookie(deps, call.reply, 'oidc', flow, OIDC_FLOW_LIFE);
      return url;
    }),
    finishOidcSignIn: redirect((call, client) => finishOidc(deps, call, client)),
  });
}

async function finishOidc(deps: ApiDeps, call: Call, client: OidcClient): Promise<string> {
  const { request, reply } = call;
  clearCookie(deps, reply, 'oidc');
  const callback = new URL(CALLBACK, originOf(deps, call));
  callback.search = new URL(request.url, callback).search;
  const user = await client.finish(callback, readCookie(deps, request, 'oidc') ?? '');
  const detail = `subject ${user.subject}, groups: ${user.groups.join(', ') || 'none'}`;
  noteAudit(request, { actor: user.name, detail });
  if (Object.keys(user.grants).length === 0)
    throw permanent('Forbidden', `no --oidc-group matches ${detail}`);
  await startSession(deps, call, user, undefined);
  return '/';
}

/** Never taken from the Host header. */
const originOf = ({ signIn }: ApiDeps, { request }: Call): string =>
  signIn?.consoleUrl ?? request.server.listeningOrigin.replace(/^https?/, request.protocol);

async function limitRate({ request, reply }: Call): Promise<void> {
  const limit = await request.server.createRateLimit()(request);
  if (limit.isAllowed || !limit.isExceeded) return;
  reply.header('retry-after', limit.ttlInSeconds);
  throw new BelayError('TooManyRequests', 'too many sign-in attempts from this address', {
    fix: `try again in ${limit.ttlInSeconds} s`,
  });
}

/** Replaces the browser's session, and returns the new one's token. */
async function startSession(
  deps: ApiDeps,
  call: Call,
  { name, grants }: { readonly name: string; readonly grants: Grants },
  parent: string | undefined,
): Promise<string> {
  await endSession(deps, call);
  const { id, token } = await deps.tokens.createBrowserToken({
    kind: 'session',
    name,
    grants,
    parent,
    validFor: SESSION_LIFE,
  });
  setCookie(deps, call.reply, 'session', token.reveal(), SESSION_LIFE);
  noteAudit(call.request, { actor: name, credential: id });
  return token.reveal();
}

/** False if the browser had no session. */
async function endSession(deps: ApiDeps, { request }: Call): Promise<boolean> {
  const session = await findSession(deps, readCookie(deps, request, 'session'));
  // Signing out is no revocation, so the session's join tokens stay.
  if (session !== null) await deps.store.deleteToken(session.identity.id);
  return session !== null;
}

const findSession = ({ tokens }: ApiDeps, token = ''): Promise<Credential | null> =>
  tokens.identify(token, 'session').catch((failure: unknown) => {
    if (asBelayError(failure).code.startsWith('Token')) return null;
    throw failure;
  });

async function present(deps: ApiDeps, call: Call, token = ''): Promise<Session> {
  const session = await findSession(deps, token);
  return {
    identity: session?.identity ?? null,
    csrfToken: session && csrfTokenOf(token),
    expiresAt: session && new Date(session.expiresAt ?? 0).toISOString(),
    oidcUrl: deps.signIn?.oidc === undefined ? null : originOf(deps, call) + OIDC,
  };
}
