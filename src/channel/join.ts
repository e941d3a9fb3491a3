/**
 * A host exchanges a one-time token and a signing request for a certificate, the CA and the control plane URLs.
 * The token is sent only over a connection verified against the pinned CA.
 */

import { createHash, X509Certificate } from 'node:crypto';
import { parseJson } from '../base/attempt.ts';
import { asBelayError, BelayError, permanent, usage } from '../base/error.ts';
import type { Secret } from '../base/secret.ts';
import { requestText } from '../net/request.ts';
import { list, object, text } from '../protocol/schema.ts';
import type { AgentIdentity } from './clientOptions.ts';
import { makeSigningRequest } from './csr.ts';
import { JOIN_TIMEOUT, MAX_JOIN_BODY } from './limits.ts';
import { checkControlPlaneIdentity } from './serverIdentity.ts';
import { decode, protocolError } from './wire.ts';

export interface JoinRequest {
  readonly token: string;
  readonly hostName: string;
  /** PKCS#10, PEM; holds only the public key. */
  readonly csrPem: string;
}
export interface JoinResponse {
  readonly certificatePem: string;
  readonly caPem: string;
  /** All control planes the agent should stay connected to. */
  readonly urls: readonly string[];
}

// ── control plane ──────────────────────────────────────────────────────────────────────────────────────────────────

export interface JoinOptions {
  /** Consumes the token. Throws `TokenInvalid`, `TokenExpired` or `TokenUsed`. */
  readonly redeem: (token: string, hostName: string) => Promise<unknown>;
  /** Signs the host's key; called only after the token was redeemed. */
  readonly sign: (hostName: string, csrPem: string) => Promise<{ readonly certificatePem: string }>;
  readonly caPem: () => string;
  readonly urls: () => readonly string[];
}

const joinRequest = object({ token: text, hostName: text, csrPem: text });
/** Host names are certificate subjects, label values and file names. */
const HOST_NAME = /^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$/;

/** Handles `POST /agent/v1/join`. The request is validated before the token is consumed. */
export function createJoinHandler(options: JoinOptions): (body: unknown) => Promise<JoinResponse> {
  return async (body) => {
    const { token, hostName, csrPem } = decode<JoinRequest>(joinRequest, body, 'join');
    if (!HOST_NAME.test(hostName)) {
      throw permanent(
        'Invalid',
        `"${hostName.slice(0, 80)}" is not a host name`,
        'Use --name with up to 63 lower-case letters, digits, dots and dashes.',
      );
    }
    if (!csrPem.includes('-----BEGIN CERTIFICATE REQUEST-----'))
      throw protocolError('join.csrPem is not a certificate request');
    await options.redeem(token, hostName);
    const { certificatePem } = await options.sign(hostName, csrPem);
    return { certificatePem, caPem: options.caPem(), urls: options.urls() };
  };
}

// ── host ───────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface JoinHostOptions {
  /** Any control plane. */
  readonly url: string;
  readonly token: Secret<string>;
  /** `sha256:<hex>` of the CA certificate; null uses the system trust store. */
  readonly caFingerprint: string | null;
  readonly hostName: string;
}

/** Generates a key and joins. `CaMismatch` and `JoinRefused` are permanent; network errors can be retried. */
export async function joinHost(
  options: JoinHostOptions,
): Promise<{ readonly identity: AgentIdentity; readonly urls: readonly string[] }> {
  const ca = options.caFingerprint === null ? undefined : await fetchCa(options.url, options.caFingerprint);
  const { keyPem, csrPem } = await makeSigningRequest(options.hostName);
  const body: JoinRequest = { token: options.token.reveal(), hostName: options.hostName, csrPem };
  const answer = await call(new URL('/agent/v1/join', options.url), { body, ...(ca ? { ca } : {}) });
  const { certificatePem, caPem, urls } = decode<JoinResponse>(joinResponse, answer, 'response');
  const identity = { host: options.hostName, keyPem, certificatePem, caPem };
  return { identity, urls: urls.length > 0 ? urls : [options.url] };
}

const joinResponse = object({ certificatePem: text, caPem: text, urls: list(text) });

const pinnedIn = (bundle: string, fingerprint: string): string | undefined =>
  bundle
    .match(/-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g)
    ?.find((pem) => caFingerprint(pem) === normalise(fingerprint));

/** Downloads the CA over an unverified connection and checks its fingerprint. */
async function fetchCa(url: string, fingerprint: string): Promise<string> {
  const answer = await call(new URL('/agent/v1/ca', url), { insecure: true });
  const pinned = pinnedIn(String(answer), fingerprint);
  if (pinned !== undefined) return `${pinned}\n`;
  throw permanent(
    'CaMismatch',
    `the CA of ${new URL(url).host} does not match the fingerprint`,
    'Check --ca-fingerprint against the output of `belay host token`; the connection may be intercepted.',
  );
}

/** `sha256:<hex>` of a certificate, as printed with a join token. */
export function caFingerprint(pem: string): string {
  return `sha256:${createHash('sha256').update(new X509Certificate(pem).raw).digest('hex')}`;
}

const normalise = (fingerprint: string): string =>
  `sha256:${fingerprint.replace(/^sha256:|:/gi, '').toLowerCase()}`;

interface CallOptions {
  readonly body?: unknown;
  readonly ca?: string;
  readonly insecure?: boolean;
  readonly allowHttp?: boolean;
}

export async function call(url: URL, options: CallOptions): Promise<unknown> {
  if (url.protocol !== 'https:' && !(url.protocol === 'http:' && options.allowHttp))
    throw usage(`${url.origin} is not an https URL`);
  const body = options.body === undefined ? undefined : JSON.stringify(options.body);
  const request = {
    method: body === undefined ? 'GET' : 'POST',
    agent: false,
    signal: AbortSignal.timeout(JOIN_TIMEOUT),
    checkServerIdentity: checkControlPlaneIdentity,
    rejectUnauthorized: !options.insecure,
    ...(options.ca ? { ca: options.ca } : {}),
    headers: body === undefined ? {} : { 'content-type': 'application/json' },
  };
  const { status, text } = await requestText(url, request, body ?? '', MAX_JOIN_BODY).catch(
    (error: Error) => {
      throw new BelayError('ControlPlaneUnreachable', `${url.host}: ${error.message}`);
    },
  );
  if (status !== 200) throw refusal(status, text);
  return body === undefined ? text : parse(text);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (failure) {
    throw permanent('ProtocolError', `the response is not JSON: ${asBelayError(failure).message}`);
  }
}

/** A 4xx status other than 429 is permanent. */
function refusal(status: number, text: string): BelayError {
  const problem = (parseJson(text) ?? {}) as { code?: unknown; detail?: unknown; fix?: unknown };
  const code = typeof problem.code === 'string' ? problem.code : 'JoinRefused';
  const detail =
    typeof problem.detail === 'string' ? problem.detail : `the control plane returned HTTP ${status}`;
  const final = status >= 400 && status < 500 && status !== 429;
  return new BelayError(code, detail, {
    retry: final ? 'never' : 'later',
    fix: typeof problem.fix === 'string' ? problem.fix : 'Create a new join token on the control plane.',
  });
}

export const trustsCa = ({ caPem }: AgentIdentity, fingerprint: string): boolean =>
  pinnedIn(caPem, fingerprint) !== undefined;

/** Whether the control plane has the pinned CA, and that is not the one of the installation that the host has joined. */
export const isOtherInstallation = async (
  url: string,
  fingerprint: string | null,
  identity: AgentIdentity,
): Promise<boolean> =>
  fingerprint !== null &&
  !trustsCa(identity, fingerprint) &&
  (await fetchCa(url, fingerprint).catch(() => null)) !== null;
