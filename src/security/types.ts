import type { Secret } from '../base/secret.ts';
import type { Millis } from '../base/units.ts';
import type { CaInfo } from '../protocol/trust.ts';
import type { Subject } from './subject.ts';

/** The sealed secret store. Names are paths: `clusters/<uid>/users/userAdmin`, `installation/ca`. Values are text. */
export interface Secrets {
  get(name: string): Promise<Secret<string> | null>;
  /** Makes and stores the value once; two callers get the same one. */
  ensure(name: string, make: () => Promise<string> | string): Promise<Secret<string>>;
  put(name: string, value: Secret<string>): Promise<void>;
  list(prefix: string): Promise<readonly string[]>;
  delete(prefix: string): Promise<void>;
}

/** A certificate authority and what it issues. PEM texts; keys only inside Secrets. */
export interface CertificateAuthority {
  /** The bundle everybody trusts, as last read. */
  readonly caPem: string;
  /** The CA in the planner's terms. */
  readonly authority: CaInfo;
  /** Reads it again: another control plane may have gone on with its replacement. */
  refresh(): Promise<void>;
  /** Fingerprint of the trusted authority that issued a certificate; null: none of them did. */
  issuerOf(certificatePem: string): string | null;
  issue(request: CertificateRequest): Promise<IssuedCertificate>;
  /** Certifies somebody else's key: only the key is taken from the PKCS#10 request, all words from `request`. `InvalidRequest` (never). */
  sign(
    csrPem: string,
    request: CertificateRequest,
  ): Promise<Pick<IssuedCertificate, 'certificatePem' | 'fingerprint' | 'notAfter'>>;
}
export interface CertificateRequest {
  readonly commonName: string;
  /** Subject's O and OU: equal on all members of one cluster (server rule for member certificates). */
  readonly organization?: string;
  readonly organizationalUnit?: string;
  /** Replaces the three attributes above. */
  readonly subject?: Subject;
  /** For `sign`: use the new CA as soon as a rotation has introduced it. */
  readonly fromNewestCa?: boolean;
  /** DNS names and IP addresses. */
  readonly names: readonly string[];
  readonly usages: readonly ('server' | 'client')[];
  /** The certificate begins at its issue, so that its holder can tell its age. Any other is valid from 1970. */
  readonly dated?: boolean;
  /** Infinite for a certificate that ends with its CA. */
  readonly validForMillis?: Millis;
}
export interface IssuedCertificate {
  /** Key and certificate, one PEM. */
  readonly combinedPem: Secret<string>;
  readonly certificatePem: string;
  readonly fingerprint: string;
  readonly notAfter: Millis;
}
