/** A user's own certificate authority. */
import { isIP } from 'node:net';
import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { DAY } from '../../src/base/units.ts';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

export interface TestCertificate {
  readonly subject: string;
  readonly privateKey: webcrypto.CryptoKey;
  readonly cert: string;
  readonly key: string;
}

export interface CertificateOptions {
  /** Defaults to the certificate itself. */
  readonly issuer?: TestCertificate;
  /** A certificate without names is a CA. */
  readonly names?: readonly string[];
  /** Precedes the CN in the subject, such as `O=Example, OU=orders`. */
  readonly attributes?: string;
  readonly startsInMillis?: number;
  readonly endsInMillis?: number;
  readonly usages?: readonly ('serverAuth' | 'clientAuth')[];
  readonly keyUsage?: keyof typeof x509.KeyUsageFlags;
}

export async function makeCertificate(
  name: string,
  options: CertificateOptions = {},
): Promise<TestCertificate> {
  const { issuer, names, usages, keyUsage, startsInMillis = -2 * DAY, endsInMillis = 300 * DAY } = options;
  const { publicKey, privateKey } = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const subject = [options.attributes ?? [], `CN=${name}`].flat().join(', ');
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: issuer?.subject ?? subject,
    notBefore: new Date(Date.now() + startsInMillis),
    notAfter: new Date(Date.now() + endsInMillis),
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: issuer?.privateKey ?? privateKey,
    extensions: [
      new x509.BasicConstraintsExtension(names === undefined),
      names &&
        new x509.SubjectAlternativeNameExtension(
          names.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value })),
        ),
      usages && new x509.ExtendedKeyUsageExtension(usages.map((usage) => x509.ExtendedKeyUsage[usage])),
      keyUsage && new x509.KeyUsagesExtension(x509.KeyUsageFlags[keyUsage]),
    ].filter((extension) => extension !== undefined),
  });
  const key = String(KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }));
  return { subject, privateKey, cert: `${certificate.toString('pem')}\n`, key };
}

/** The keys of a Secret with a member certificate for localhost. */
export async function tlsFiles(
  ca: TestCertificate,
  options: CertificateOptions = {},
): Promise<Record<'tls.crt' | 'tls.key' | 'ca.crt', string>> {
  const { cert, key } = await makeCertificate('member', { issuer: ca, names: ['localhost'], ...options });
  return { 'tls.crt': cert + (options.issuer?.cert ?? ''), 'tls.key': key, 'ca.crt': ca.cert };
}
