/** The provider's view of the CAs that sign member certificates. */
import type { CertificateAuthority } from '../../../security/types.ts';

export interface DatabaseCas {
  /** Gives a new database its CA. Call it before creating the keyfile; it does nothing afterwards. */
  ensure(uid: string): Promise<void>;
  /** Reads a database's CA from the store. */
  read(uid: string): Promise<CertificateAuthority>;
  /** A database's CA as last read, or null if it must be read. */
  cached(uid: string): CertificateAuthority | null;
  /** Like `read`, but a CA that this process has already read is not read again. */
  load(uid: string): Promise<CertificateAuthority>;
}
