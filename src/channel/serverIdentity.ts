/** How agents and the command line recognize a control plane's certificate. */
import { X509Certificate } from 'node:crypto';
import tls, { type PeerCertificate } from 'node:tls';

const checkHostname = tls.checkServerIdentity;

/**
 * A `checkServerIdentity` that also rejects database members. Databases created by Belay 0.1.0 share the control-plane CA,
 * and their certificates can name any host. A member's subject always has an OU; a control plane's never does.
 */
export function checkControlPlaneIdentity(hostname: string, certificate: PeerCertificate): Error | undefined {
  if (certificate.subject?.O !== 'Belay' || certificate.subject.OU === undefined)
    return checkHostname(hostname, certificate);
  const error = new Error('the certificate belongs to a database member, not to a control plane');
  return Object.assign(error, { code: 'CERT_REJECTED' });
}

/** The start of the common name of every database CA. */
export const DATABASE_CA_NAME = 'Belay database CA';

/** The certificates of a PEM bundle that may vouch for a control plane. `ca.pem` also holds the CAs of the databases. */
export function controlPlaneCas(bundle: string): readonly string[] {
  const certificates = bundle.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return certificates.filter((pem) => !new X509Certificate(pem).subject.includes(`CN=${DATABASE_CA_NAME}`));
}

/** Whether a TLS error says that the time is outside a certificate's dates. */
export const isOutsideDates = (code: unknown): boolean =>
  code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID';
