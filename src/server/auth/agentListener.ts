/** The listener for join requests and the mutual-TLS agent channel. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { hostname } from 'node:os';
import { hostPort, isWildcard } from '../../base/address.ts';
import type { Clock } from '../../base/clock.ts';
import { asBelayError, type BelayError, notFound, permanent, usage } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { type AgentServer, createJoinHandler, type JoinResponse } from '../../channel/index.ts';
import type { Store } from '../../engine/store.ts';
import type { ReplaceableAuthority } from '../../security/ca.ts';
import type { Tokens } from '../../security/tokens.ts';
import { type Address, listenError } from '../core/address.ts';
import type { AuditLog } from './auditLog.ts';
import { enrollHost } from './hostKeys.ts';
import { listenerCertificate } from './listenerCertificate.ts';

const JOIN_BODY_LIMIT = 64 * 1024;

export interface ListenOptions {
  /** Where agents connect; port 0 takes a free one. */
  readonly agentListen: Address;
  /** URLs advertised to joining agents; defaults to the listen address. */
  readonly agentUrls?: readonly string[] | undefined;
}

export interface AgentListener {
  readonly urls: readonly string[];
  close(): Promise<void>;
}

/** Opens the listener. `PortTaken`, `CannotListen` (never). */
export async function listenForAgents(
  options: ListenOptions,
  parts: {
    readonly store: Store;
    readonly ca: ReplaceableAuthority;
    readonly tokens: Tokens;
    readonly audit: AuditLog;
    readonly agents: AgentServer;
    readonly clock: Clock;
    readonly log: Log;
  },
): Promise<AgentListener> {
  const { ca, agents } = parts;
  const { server, port, close } = await openAgentPort(options, parts);
  const { host } = options.agentListen;
  const urls = options.agentUrls?.length
    ? options.agentUrls
    : [`https://${hostPort(isWildcard(host) ? hostname() : host, port)}`];
  server.on('request', (request, response) => {
    const join = createJoinHandler({
      redeem: (token, name) => redeem(parts, token, name, request.socket.remoteAddress ?? ''),
      sign: async (name, csrPem) => ({ certificatePem: await enrollHost(parts, name, csrPem) }),
      caPem: () => ca.caPem,
      urls: () => urls,
    });
    void answer(request, response, ca.caPem, join);
  });
  agents.attachTo(server);
  return { urls, close };
}

/** A server that asks for client certificates, and has no handlers yet. */
export async function openAgentPort(
  options: ListenOptions,
  parts: { readonly ca: ReplaceableAuthority; readonly clock: Clock; readonly log: Log },
): Promise<{ readonly server: Server; readonly port: number; close(): Promise<void> }> {
  const { host, port } = options.agentListen;
  const own = await listenerCertificate(parts, {
    commonName: 'belay',
    names: [host, ...namesOf(options.agentUrls ?? [])],
    clients: true,
  });
  const server = createServer({
    key: own.pem,
    cert: own.pem,
    ca: parts.ca.caPem,
    requestCert: true,
    rejectUnauthorized: false,
  });
  await new Promise<void>((resolve, reject) =>
    server.once('error', reject).listen(port, host, resolve),
  ).catch((failure) => {
    const fix = 'Free the port, or set --agent-listen HOST:PORT.';
    throw listenError(`cannot listen for agents on ${host}:${port}`, fix, failure);
  });
  const stop = own.keep(server);
  return {
    server,
    port: (server.address() as AddressInfo).port,
    close: () => {
      stop();
      return closeServer(server);
    },
  };
}

/** The host names of URLs, for certificates. Throws `Usage`. */
export const namesOf = (urls: readonly string[]): readonly string[] =>
  urls.map((url) => {
    if (URL.canParse(url)) return new URL(url).hostname.replace(/^\[|\]$/g, '');
    const fix = 'use a URL such as https://control.example.com:7718';
    throw usage(`${url} is not a URL`, fix);
  });

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

// ── joining ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Uses a join token up, and audits the join or its refusal. The record's `regarding` is the token that created the join token. */
async function redeem(
  { tokens, audit }: { readonly tokens: Tokens; readonly audit: AuditLog },
  token: string,
  host: string,
  address: string,
): Promise<void> {
  const entry = { api: 'rest', action: 'joinHost', address, target: `Host/${host}` } as const;
  const { id, parent } = await tokens.useJoinToken(token, host).catch(async (failure: unknown) => {
    const { retry, message } = asBelayError(failure);
    if (retry === 'never') await audit.record({ ...entry, type: 'denial', actor: null, detail: message });
    throw failure;
  });
  const detail = `with join token ${id}${parent === undefined ? '' : ` from token ${parent}`}`;
  await audit.record({
    ...entry,
    type: 'change',
    actor: `join ${host}`,
    credential: id,
    regarding: parent && `Token/${parent}`,
    detail,
  });
}

/** Handles the two requests that need no client certificate. */
async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  caPem: string,
  join: (body: unknown) => Promise<JoinResponse>,
): Promise<void> {
  const path = new URL(request.url ?? '/', 'https://host').pathname;
  if (request.method === 'GET' && path === '/agent/v1/ca') {
    response.writeHead(200, { 'content-type': 'application/x-pem-file' }).end(caPem);
    return;
  }
  if (request.method !== 'POST' || path !== '/agent/v1/join') {
    send(response, 404, problemOf(notFound(`no route for ${path}`)));
    return;
  }
  try {
    send(response, 200, await join(JSON.parse(await bodyOf(request))));
  } catch (failure) {
    const error = failure instanceof SyntaxError ? malformed() : asBelayError(failure);
    send(response, error.retry === 'never' ? 403 : 503, problemOf(error));
  }
}

const malformed = (): BelayError => permanent('Malformed', 'the join request is not JSON');

function send(response: ServerResponse, status: number, body: unknown): void {
  const type = status === 200 ? 'application/json' : 'application/problem+json';
  response.writeHead(status, { 'content-type': type, connection: 'close' }).end(JSON.stringify(body));
}

const problemOf = (error: BelayError): unknown => ({
  title: error.code,
  code: error.code,
  detail: error.message,
  ...(error.fix === undefined ? {} : { fix: error.fix }),
});

async function bodyOf(request: IncomingMessage): Promise<string> {
  let body = '';
  request.setEncoding('utf8');
  for await (const chunk of request) {
    body += chunk as string;
    if (body.length > JOIN_BODY_LIMIT) throw malformed();
  }
  return body;
}
