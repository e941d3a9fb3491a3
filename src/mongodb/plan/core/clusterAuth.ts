/** The mode in which the members authenticate to each other. */
import { remembered } from '../../../base/memo.ts';
import type { Millis } from '../../../base/units.ts';
import type { ClusterAuthMode } from '../../../model/mongodb/clusterAuth.ts';
import { parseConfigHash } from './configHash.ts';

export interface ClusterAuthState {
  /** The mode of every config that is sent now. */
  readonly mode: ClusterAuthMode;
  /**
   * Present until every process has reported `mode`. It is the only other mode that one may run, or equals `mode` if
   * that is unknown.
   */
  readonly from?: ClusterAuthMode;
  /** A restore is stopping all members before it starts any on other data. `told` have accepted that config. */
  readonly stopping?: { readonly since: Millis; readonly told: readonly string[] };
}

export const clusterAuthModeOf = (state: {
  readonly clusterAuth?: ClusterAuthState | undefined;
}): ClusterAuthMode => state.clusterAuth?.mode ?? 'keyFile';

const modeOfHash = remembered(1000, (hash) => parseConfigHash(hash)?.clusterAuthMode ?? 'keyFile');

/** The mode of the config that the member's agent last accepted. */
export const assignedAuthMode = (member: {
  readonly activated?: { readonly configHash: string } | null;
}): ClusterAuthMode => modeOfHash(member.activated?.configHash ?? '');

/** Configs and their fingerprints leave keyFile out, as those of earlier releases do. */
export const authModeField = (mode: ClusterAuthMode): { readonly clusterAuthMode?: ClusterAuthMode } =>
  mode === 'keyFile' ? {} : { clusterAuthMode: mode };
