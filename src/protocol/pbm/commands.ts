/** The commands on PBM's control collections. They run on the primary, and are idempotent. */
import { login } from '../login.ts';
import { flag, text } from '../schema.ts';

/** `owner` is the uid of the database. */
export const pbmCommands = {
  /** Saves PBM's configuration and catalog in the replica set, and clears them. */
  claimPbm: { owner: text, replace: flag },
  /** Puts back what `claimPbm` has saved. */
  returnPbm: { as: login, owner: text },
  /** Removes PBM's configuration and catalog, which contain the keys of its storages. */
  clearPbmConfig: { sameData: flag.exactOptional() },
};

/** `claimPbm` found a configuration, and `replace` is false. */
export const PBM_CONFIG_EXISTS = 'PbmConfigExists';
/** `claimPbm` found pbm-agents that would take Belay's jobs. */
export const PBM_AGENTS_FOREIGN = 'PbmAgentsForeign';

/** A configuration of Percona Backup for MongoDB in the replica set. */
export interface ExistingPbm {
  /** A path, or a bucket and prefix. */
  readonly storage: string;
  readonly pitr: boolean;
  /** `host:port` of the members that have a pbm-agent. */
  readonly agents: readonly string[];
}
