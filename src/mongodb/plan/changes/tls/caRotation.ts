/**
 * Tracks a CA rotation: the new CA is added to every trust bundle, then issues all certificates, and then the old CA is
 * removed. Each phase starts when all members and agents have completed the previous one.
 */

import type { CaInfo } from '../../../../protocol/trust.ts';
import type { State } from '../../core/types.ts';

/** A member or agent with a certificate. Null means unknown, which never counts as up to date. */
export interface CertificateHolder {
  /** `default/orders-1`, `host db3`. */
  readonly name: string;
  readonly trust: string | null;
  readonly issuer: string | null;
  /** The certificate predates the recording of issuers, so it comes from the original CA. */
  readonly untold?: true;
}

/** The members that use an issued certificate. One that is restarting may not have loaded its certificate yet. */
export function holdersOf(cluster: string, state: Pick<State, 'members'>): readonly CertificateHolder[] {
  return state.members
    .filter((m) => !m.excluded && m.activated !== null && m.activated.tlsMode !== 'disabled')
    .filter((m) => m.activated?.certificate?.suppliedChain === undefined)
    .map(({ name, stage, activated }) => {
      const settled = stage !== 'reloading' && stage !== 'upgrading';
      const given = settled ? (activated?.certificate ?? null) : null;
      const untold = settled && given === null ? ({ untold: true } as const) : {};
      return {
        name: `${cluster}${name}`,
        trust: given?.trust ?? null,
        issuer: given?.issuer ?? null,
        ...untold,
      };
    });
}

/** The holders that have not completed this phase. */
export const outdatedHolders = (
  authority: CaInfo,
  holders: readonly CertificateHolder[],
): readonly string[] =>
  holders
    .filter(({ untold }) => untold !== true || authority.rotating)
    .filter(({ trust, issuer }) => trust !== authority.trust || issuer !== authority.issuer)
    .map((holder) => holder.name);
