/** The browser's cookies, and protection against cross-site request forgery. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { permanent } from '../../base/error.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { ApiDeps } from '../deps.ts';

/** The OIDC cookie must accompany the provider's cross-site redirect. */
const SAME_SITE = { session: 'strict', oidc: 'lax' } as const;
type Cookie = keyof typeof SAME_SITE;

const isSecure = ({ signIn }: ApiDeps, request: FastifyRequest): boolean =>
  request.protocol === 'https' || signIn?.consoleUrl?.startsWith('https:') === true;

/** The `__Host-` prefix keeps sibling domains from setting the cookie. */
const nameOf = (cookie: Cookie, secure: boolean): string => `${secure ? '__Host-' : ''}belay_${cookie}`;

export const readCookie = (deps: ApiDeps, request: FastifyRequest, cookie: Cookie): string | undefined =>
  request.cookies[nameOf(cookie, isSecure(deps, request))] || undefined;

export function setCookie(
  deps: ApiDeps,
  reply: FastifyReply,
  cookie: Cookie,
  value: string,
  life: Millis,
): void {
  const secure = isSecure(deps, reply.request);
  reply.setCookie(nameOf(cookie, secure), value, {
    path: '/',
    httpOnly: true,
    secure,
    sameSite: SAME_SITE[cookie],
    maxAge: life / SECOND,
  });
}

export const clearCookie = (deps: ApiDeps, reply: FastifyReply, cookie: Cookie): void =>
  setCookie(deps, reply, cookie, '', 0);

/** Derived from the session's secret, so every control plane can check it and scripts cannot recover the cookie. */
export const csrfTokenOf = (session: string): string =>
  createHmac('sha256', session).update('csrf').digest('base64url');

export function requireSameOrigin({ headers }: FastifyRequest): void {
  if ((headers['sec-fetch-site'] ?? 'same-origin') === 'same-origin') return;
  throw permanent(
    'Forbidden',
    'the request comes from another origin',
    'use the console, or send a bearer token',
  );
}

export function requireCsrfToken(request: FastifyRequest, session: string): void {
  requireSameOrigin(request);
  const sent = Buffer.from(String(request.headers['x-belay-csrf']));
  const expected = Buffer.from(csrfTokenOf(session));
  if (sent.length === expected.length && timingSafeEqual(sent, expected)) return;
  throw permanent(
    'Forbidden',
    'the X-Belay-CSRF header is missing or belongs to another session',
    'reload the page, or send the csrfToken from GET /api/v1/session',
  );
}
