/** Validates a supplied certificate as mongod will use it: as a TLS server, and as a client of the other members. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { duplexPair } from 'node:stream';
import { connect, createServer } from 'node:tls';
import { attempt } from '../../../../base/attempt.ts';
import { err, ok, type Result } from '../../../../base/result.ts';
import { type Secret, secret } from '../../../../base/secret.ts';
import type { Millis } from '../../../../base/units.ts';
import { attributeProblem, subjectAttributes } from '../../../../model/mongodb/clusterAuth.ts';
import type { CertificateProblem } from '../../../plan/core/certificates/types.ts';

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
  /** A separate certificate for outgoing connections. */
  readonly cluster?: Chain;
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

function dateProblem({ validFromDate, validToDate }: X509Certificate, now: Millis): string | null {
  if (validToDate.getTime() <= now) return `expired on ${validToDate.toISOString()}`;
  return validFromDate.getTime() > now ? `is not valid before ${validFromDate.toISOString()}` : null;
}

interface KeyPair {
  readonly certificate: Secret<string>;
  readonly key: Secret<string>;
}
type Files = KeyPair & { readonly ca: Secret<string> };
type Usage = keyof typeof USAGES;

/** A separate certificate for outgoing connections, with the name of its Secret or file. */
export type ClusterFiles = KeyPair & { readonly name: string };

/** Node calls the extended key usage `keyUsage`. A certificate without one allows every usage. */
export const allows = ({ keyUsage }: X509Certificate, usage: Usage): boolean =>
  keyUsage?.includes(USAGES[usage]) !== false;

/** The error states the cause and never quotes the key. */
export async function verifyChain(files: Files, now: Millis): Promise<Result<Chain, string>> {
  const chain = readChain(files, now, ['serverAuth', 'clientAuth']);
  return chain.ok ? withHandshake(chain.value) : chain;
}

/** Like `verifyChain`, for a member that may have a cluster certificate. */
export async function verifyMemberChain(
  files: Files,
  clusterFiles: ClusterFiles | undefined,
  now: Millis,
): Promise<Result<Chain, Pick<CertificateProblem, 'message' | 'mismatch'>>> {
  if (clusterFiles === undefined) {
    const chain = await verifyChain(files, now);
    return chain.ok ? chain : err({ message: chain.error });
  }
  const server = readChain(files, now, ['serverAuth']);
  if (!server.ok) return err({ message: server.error });
  const cluster = readChain({ ...clusterFiles, ca: files.ca }, now, ['clientAuth']);
  const pair = cluster.ok ? await paired(server.value, cluster.value) : cluster;
  if (pair.ok) return pair;
  return err({
    message: `its cluster certificate ${clusterFiles.name} is unusable: ${pair.error}`,
    mismatch: true,
  });
}

async function paired(server: Chain, cluster: Chain): Promise<Result<Chain, string>> {
  if (!cluster.root.raw.equals(server.root.raw)) return err('the two certificates have different root CAs');
  // A member compares its peers' cluster certificates with its own server certificate.
  const [own, expected] = [subjectAttributes(cluster.leaf.subject), subjectAttributes(server.leaf.subject)];
  const problem = attributeProblem(own, expected || 'none', 'the server certificate');
  return problem === null ? withHandshake({ ...server, cluster }) : err(problem);
}

async function withHandshake(chain: Chain): Promise<Result<Chain, string>> {
  const failure = await handshakeFailure(chain.pem, chain.trusted.join(''), chain.cluster?.pem);
  return failure === null ? ok(chain) : err(`a TLS handshake with the certificate fails: ${failure}`);
}

function readChain(files: Files, now: Millis, usages: readonly Usage[]): Result<Chain, string> {
  const given = parseAll(files.certificate.reveal(), 'tls.crt');
  if (!given.ok) return given;
  const trusted = parseAll(files.ca.reveal(), 'the CA');
  if (!trusted.ok) return trusted;
  const [leaf, ...intermediates] = given.value;
  const key = attempt(() => createPrivateKey({ key: files.key.reveal(), passphrase: '' }), null);
  if (key === null) return err('tls.key is not an unencrypted PEM private key');
  if (!leaf.checkPrivateKey(key)) return err('tls.key does not match the first certificate in tls.crt');
  const usage = usages.find((one) => !allows(leaf, one));
  if (usage !== undefined)
    return err(`the certificate lacks the extended key usage ${usage}; members are both servers and clients`);
  const path = pathToRoot(leaf, intermediates, trusted.value, now);
  if (!path.ok) return path;
  const sent = [leaf, ...path.value.slice(1, -1)];
  const pem = secret([key.export({ type: 'pkcs8', format: 'pem' }), ...sent].join(''));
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
export async function handshakeFailure(
  pem: Secret<string>,
  ca: string,
  clientPem = pem,
): Promise<string | null> {
  const optionsOf = (own: Secret<string>): object => ({ key: own.reveal(), cert: own.reveal(), ca });
  const [near, far] = duplexPair();
  try {
    return await new Promise((resolve, reject) => {
      createServer({ ...optionsOf(pem), requestCert: true, rejectUnauthorized: false }, (socket) =>
        resolve(socket.authorized ? null : String(socket.authorizationError)),
      )
        .on('tlsClientError', reject)
        .emit('connection', far);
      connect({
        ...optionsOf(clientPem),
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
