/** The smallest memory limits at which ordinary writes do not stall a process. docs/development/measurements.md has the figures. */
import { type Bytes, GIB, MIB } from '../../base/units.ts';

type Minimums = Readonly<Record<'mongod' | 'mongos', Bytes>>;

/** The minimum for a limit on the process alone, as under systemd. With its smallest cache, mongod uses 550 MiB, and its program 90 MiB. */
export const MINIMUM_MEMORY: Minimums = { mongod: 768 * MIB, mongos: 384 * MIB };

/**
 * The minimum for a limit that the process shares with its agent, as in a pod. Beside mongod, the
 * agent also runs restic and temporary mongods.
 */
export const MINIMUM_SHARED_MEMORY: Minimums = { mongod: GIB, mongos: 512 * MIB };

/** The least memory with which a server starts, so a smaller size must lack its unit. */
export const STARTS_WITH: Bytes = 64 * MIB;

/** What a shared limit has to hold. */
export const SHARED_BY: Readonly<Record<keyof Minimums, string>> = {
  mongod: 'mongod, its agent and backups',
  mongos: 'mongos and its agent',
};

/** The part of a shared limit that is left to the agent and its jobs when the cache is sized. */
export const AGENT_MEMORY: Bytes = 512 * MIB;

/** A size for a spec, such as `768Mi` or `1Gi`. */
export const memoryText = (bytes: Bytes): string =>
  bytes % GIB === 0 ? `${bytes / GIB}Gi` : `${Math.floor(bytes / MIB)}Mi`;
