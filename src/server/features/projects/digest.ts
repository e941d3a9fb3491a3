/**
 * HTTP digest authentication (RFC 7616) with MD5, the only algorithm that Ops Manager's clients support. Nonces are
 * signed timestamps, valid on every control plane. The nonce count is not tracked, because the Go client repeats it
 * when it retries; TLS protects against replay.
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import type { Secret } from '../../../base/secret.ts';
import { MINUTE, type Millis } from '../../../base/units.ts';

const REALM = 'MMS Public API';
const NONCE_LIFETIME: Millis = 5 * MINUTE;

export type DigestFields = Readonly<Record<string, string>>;

const md5 = (...parts: readonly unknown[]): string => createHash('md5').update(parts.join(':')).digest('hex');

/** HA1. It is sufficient to authenticate, so it is stored encrypted. */
export const keyDigest = (publicKey: string, privateKey: string): string => md5(publicKey, REALM, privateKey);

const nonceAt = (key: Secret<string>, time: Millis): string =>
  `${time}.${createHmac('sha256', key.reveal()).update(String(time)).digest('hex').slice(0, 32)}`;

/** The Go client needs a quoted qop, and finds parameters by substring, so the nonce must not contain their names. */
export const challenge = (key: Secret<string>, now: Millis, stale: boolean): string =>
  `Digest realm="${REALM}", domain="", nonce="${nonceAt(key, Math.floor(now))}", algorithm=MD5, qop="auth", stale=${stale}`;

export function isFreshNonce(key: Secret<string>, nonce: string, now: Millis): boolean {
  const time = Number.parseInt(nonce, 10);
  return Math.abs(now - time) <= NONCE_LIFETIME && sameText(nonce, nonceAt(key, time));
}

/** Any value may be quoted or not. Null for another scheme. */
export function parseDigest(header: string): DigestFields | null {
  if (!/^Digest /i.test(header)) return null;
  const fields = header.slice('Digest '.length).matchAll(/[\s,]*(\w+)=(?:"((?:[^"\\]|\\.)*)"|([^\s,]*))/gy);
  return Object.fromEntries(
    [...fields].map(([, name = '', quoted, bare = '']) => [
      name.toLowerCase(),
      quoted?.replace(/\\(.)/g, '$1') ?? bare,
    ]),
  );
}

export function verifyDigest(fields: DigestFields, ha1: Secret<string>, method: string): boolean {
  const { nonce, nc, cnonce, uri, response = '' } = fields;
  return sameText(response, md5(ha1.reveal(), nonce, nc, cnonce, 'auth', md5(method, uri)));
}

function sameText(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}
