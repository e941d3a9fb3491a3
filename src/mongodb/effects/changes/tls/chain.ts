/** Validates a supplied certificate as mongod will use it: as a TLS server, and as a client of the other members. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { duplexPair } from 'node:stream';
import { connect, createServer } from 'node:tls';
import { err, ok, type Result } from '../../../../base/result.ts';
import { type Secret, secret } from '../../../../base/secret.ts';
import type { Millis } from '../../../../base/units.ts';

const MAX_CERTIFICATES = 30;
const USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

export interface Chain {
  /** The key, the certificate and its intermediate CAs. */
  readonly pem: Secret<string>;
  readonly leaf: X509Certificate;
  readonly root: X509Certificate;
  /** From the leaf to the root. */
  readonly path: readonly X509Certificate[];
  readonly trusted: readonly X509Certificate[];
}

export const fingerprintOf = ({ fingerprint256 }: X509Certificate): string =>
  fingerprint256.replaceAll(':', '').toLowerCase();

export const distinguishedName = (lines = ''): string => lines.split('\n').reverse().join(',');

export const certificateBlocks = (pem: string): readonly string[] =>
  pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];

export const covers = (certificate: X509Certificate, name: string): boolean =>
  (isIP(name) === 0
    ? certificate.checkHost(name, { partialWildcards: false, subject: 'never' })
    : certificate.checkIP(name)) !== undefined;

function parseAll(
  pem: string,
  what: string,
): Result<readonly [X509Certificate, ...X509Certificate[]], string> {
  const [first, ...rest] = certificateBlocks(pem);
  if (first === undefined) return err(`${what} contains no PEM certificate`);
  if (rest.length >= MAX_CERTIFICATES)
    return err(`${what} contains more than ${MAX_CERTIFICATES} certificates`);
  try {
    return ok([new X509Certificate(first), ...rest.map((block) => new X509Certificate(block))]);
  } catch {
    return err(`${what} contains a damaged certificate`);
  }
}

function parseKey(pem: Secret<string>): KeyObject | null {
  try {
    return createPrivateKey({ key: pem.reveal(), passphrase: '' });
  } catch {
    return null;
  }
}

function dateProblem({ validFromDate, validToDate }: X509Certificate, now: Millis): string | null {
  if (validToDate.getTime() <= now) return `expired on ${validToDate.toISOString()}`;
  return validFromDate.getTime() > now ? `is not valid before ${validFromDate.toISOString()}` : null;
}

/** The error states the cause and never quotes the key. */
export async function verifyChain(
  files: { readonly certificate: Secret<string>; readonly key: Secret<string>; readonly ca: Secret<string> },
  now: Millis,
): Promise<Result<Chain, string>> {
  const given = parseAll(files.certificate.reveal(), 'tls.crt');
  if (!given.ok) return given;
  const trusted = parseAll(files.ca.reveal(), 'the CA');
  if (!trusted.ok) return trusted;
  const [leaf, ...intermediates] = given.value;
  const key = parseKey(files.key);
  if (key === null) return err('tls.key is not an unencrypted PEM private key');
  if (!leaf.checkPrivateKey(key)) return err('tls.key does not match the first certificate in tls.crt');
  // Node calls the extended key usage `keyUsage`. A certificate without one allows every usage.
  const [usage] = Object.entries(USAGES).find(([, oid]) => leaf.keyUsage?.includes(oid) === false) ?? [];
  if (usage !== undefined)
    return err(`the certificate lacks the extended key usage ${usage}; members are both servers and clients`);
  const path = pathToRoot(leaf, intermediates, trusted.value, now);
  if (!path.ok) return path;
  const sent = [leaf, ...path.value.slice(1, -1)];
  const pem = secret([key.export({ type: 'pkcs8', format: 'pem' }), ...sent].join(''));
  const failure = await handshakeFailure(pem, trusted.value.join(''));
  if (failure !== null) return err(`a TLS handshake with the certificate fails: ${failure}`);
  return ok({ pem, leaf, root: path.value.at(-1) ?? leaf, path: path.value, trusted: trusted.value });
}

const signs = (issuer: X509Certificate, certificate: X509Certificate): boolean =>
  certificate.issuer === issuer.subject && certificate.verify(issuer.publicKey);

function pathToRoot(
  leaf: X509Certificate,
  intermediates: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  now: Millis,
): Result<readonly X509Certificate[], string> {
  // A bundle may contain a CA next to its renewal.
  const longestFirst = trusted.toSorted((a, b) => b.validToDate.getTime() - a.validToDate.getTime());
  const path = [leaf];
  for (let last = leaf; ; path.push(last)) {
    const problem = dateProblem(last, now);
    if (problem !== null)
      return err(`the ${last === leaf ? 'certificate' : `CA ${distinguishedName(last.subject)}`} ${problem}`);
    if (signs(last, last) && trusted.some(({ raw }) => raw.equals(last.raw))) return ok(path);
    const issuers = [...longestFirst, ...intermediates].filter((ca) => !path.includes(ca) && signs(ca, last));
    const issuer = issuers.find((ca) => dateProblem(ca, now) === null) ?? issuers[0];
    if (issuer === undefined)
      return err(
        `the certificate does not chain to a root in the CA: issuer ${distinguishedName(last.issuer)} is missing`,
      );
    last = issuer;
  }
}

/** A mutual handshake in memory, in which OpenSSL checks key usages, key sizes and the constraints of the CAs. */
export async function handshakeFailure(pem: Secret<string>, ca: string): Promise<string | null> {
  const options = { key: pem.reveal(), cert: pem.reveal(), ca };
  const [near, far] = duplexPair();
  try {
    return await new Promise((resolve, reject) => {
      createServer({ ...options, requestCert: true, rejectUnauthorized: false }, (socket) =>
        resolve(socket.authorized ? null : String(socket.authorizationError)),
      )
        .on('tlsClientError', reject)
        .emit('connection', far);
      connect({
        ...options,
        socket: near,
        rejectUnauthorized: true,
        checkServerIdentity: () => undefined,
      }).on('error', reject);
    });
  } catch (failure) {
    const { reason, message } = failure as Error & { readonly reason?: string };
    return reason ?? message;
  } finally {
    near.destroy();
    far.destroy();
  }
}
