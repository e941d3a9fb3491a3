/** A real OpenID provider on loopback. Its sign-in page has an input "User" and a button "Sign in". */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import Provider from 'oidc-provider';

interface TestProvider {
  readonly issuer: string;
  /** For `belay up` or `belay server`; add `--oidc-group`. */
  readonly flags: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  close(): void;
}

const PAGE = `<!doctype html><html lang="en"><title>Sign in</title><link rel="icon" href="data:,">
<form><label>User <input name="user"></label><button>Sign in</button></form></html>`;

/** `users` maps names to groups. The groups come from the userinfo endpoint unless `groupsInIdToken` is set. */
export async function startOidcProvider(
  consoleUrl: string,
  users: Readonly<Record<string, readonly string[]>>,
  groupsInIdToken = false,
): Promise<TestProvider> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const secret = randomUUID();
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'belay',
        client_secret: secret,
        redirect_uris: [`${consoleUrl}/api/v1/session/oidc/callback`],
      },
    ],
    claims: { email: ['email', 'email_verified'], groups: ['groups'] },
    conformIdTokenClaims: !groupsInIdToken,
    cookies: { keys: [randomUUID()] },
    features: { devInteractions: { enabled: false } },
    jwks: {
      keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })],
    },
    pkce: { required: () => true },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.com`, email_verified: sub in users, groups: users[sub] }),
    }),
  });
  const handle = provider.callback();
  server.on('request', (request, response) => {
    if (request.url?.startsWith('/interaction/'))
      interact(provider, request, response).catch((error) => response.writeHead(500).end(String(error)));
    else void handle(request, response);
  });
  return {
    issuer,
    flags: ['--console-url', consoleUrl, '--oidc-issuer', issuer, '--oidc-client-id', 'belay'],
    env: { BELAY_OIDC_CLIENT_SECRET: secret },
    close: () => server.close().closeAllConnections(),
  };
}

async function interact(
  provider: Provider,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const accountId = new URL(request.url ?? '', provider.issuer).searchParams.get('user');
  if (accountId === null) return void response.writeHead(200, { 'content-type': 'text/html' }).end(PAGE);
  const grant = new provider.Grant({ accountId, clientId: 'belay' });
  grant.addOIDCScope('openid email groups');
  await provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}
