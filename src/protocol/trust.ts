/** Identifies the CAs that agents and members trust. */
import type { Millis } from '../base/units.ts';

/** The CA that signs a database's certificates. */
export interface CaInfo {
  /** Identifies the CA bundle that all members must trust. */
  readonly trust: string;
  /** Fingerprint of the issuing CA. */
  readonly issuer: string;
  /** The issuing CA's expiry, which limits the lifetime of its certificates. */
  readonly notAfter: Millis;
  /** During a CA rotation, a member whose bundle is unknown must get the new one. */
  readonly rotating: boolean;
  /** This is the control-plane CA, which databases created by Belay 0.1.0 use. */
  readonly shared?: boolean;
}

/** `stable`: one CA. `introduced`: both are trusted and the old one issues. `switched`: the new one issues. */
export type CaRotationPhase = 'stable' | 'introduced' | 'switched';

/** Identifies a CA bundle by its fingerprints. */
export const trustOf = (fingerprints: readonly string[]): string => [...fingerprints].sort().join(' ');
