import { X509Certificate } from 'node:crypto';
import type { Millis } from '../../src/base/units.ts';

export interface CertificateFacts {
  /** RFC 2253 order, `CN=host,OU=cluster,O=acme`: the form the server takes as a user's name in `$external`. */
  readonly subject: string;
  readonly issuer: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly notBefore: Millis;
  readonly notAfter: Millis;
  readonly serialNumber: string;
  /** SHA-256 in hex, lower case, without colons. */
  readonly fingerprint: string;
  readonly isCa: boolean;
}

/** Reads the first certificate of a PEM text, which may hold a key as well. */
export function inspectCertificate(pem: string): CertificateFacts {
  const certificate = new X509Certificate(pem);
  const names = (certificate.subjectAltName ?? '').split(', ');
  const ofType = (type: string): string[] =>
    names.filter((name) => name.startsWith(`${type}:`)).map((name) => name.slice(type.length + 1));
  return {
    subject: rfc2253(certificate.subject),
    issuer: rfc2253(certificate.issuer),
    dnsNames: ofType('DNS'),
    ipAddresses: ofType('IP Address'),
    notBefore: Date.parse(certificate.validFrom),
    notAfter: Date.parse(certificate.validTo),
    serialNumber: certificate.serialNumber.toLowerCase(),
    fingerprint: certificate.fingerprint256.replaceAll(':', '').toLowerCase(),
    isCa: certificate.ca,
  };
}

const rfc2253 = (lines: string): string => lines.split('\n').reverse().join(',');
