import type { DatabaseCas } from '../../../src/mongodb/effects/core/databaseCas.ts';
import type { CertificateAuthority } from '../../../src/security/types.ts';

/** One CA for all databases, for simulations and benchmarks that open no TLS connection to a member. */
export const singleCa = (ca: CertificateAuthority): DatabaseCas => ({
  ensure: async () => {},
  read: async () => {
    await ca.refresh();
    return ca;
  },
  cached: () => ca,
  load: async () => ca,
});
