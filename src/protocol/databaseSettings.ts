/** The commands with which a restore sets a database's settings again and checks its result. */

import type { z } from 'zod';
import type { ClusterSettings, DatabaseSettings } from '../model/kinds/databaseSettings.ts';
import type { ConfigMember } from './facts.ts';
import { login } from './login.ts';
import { clusterSettings } from './recordedSettings.ts';
import { indexName } from './recovery.ts';
import { flag, list, number, object, opaque, text } from './schema.ts';

export type { ClusterSettings, DatabaseSettings };

/** The fields of a replica set configuration that the spec does not determine. */
export interface ConfigSettings {
  readonly settings: Readonly<Record<string, unknown>>;
  readonly writeConcernMajorityJournalDefault?: boolean;
}

/** The write concerns that a database can satisfy when all its members are up. */
const writeCapacity = object({ members: number, modes: list(text) });
export type WriteCapacity = z.output<typeof writeCapacity>;

const listedShard = object({ name: text, hosts: list(text) });
export type ListedShard = z.output<typeof listedShard>;

/** `as` is only for a router, which accepts no keyfile login from a client. */
export const databaseSettingsCommands = {
  /** Runs on a primary. `absent` are added without votes if a write concern mode needs their tags. */
  restoreConfigSettings: { config: opaque<ConfigSettings>(), absent: list(opaque<ConfigMember>()) },
  /** Runs where clients connect. A default write concern beyond `capacity` becomes majority. Returns `RestoredSettings`. */
  restoreClusterSettings: {
    as: login.exactOptional(),
    cluster: clusterSettings,
    capacity: writeCapacity,
    /** The zones and sharding settings that `cluster` lacks stay, as they came with a snapshot's data. */
    keepOthers: flag.exactOptional(),
  },
  /** Runs on a router, and drops each index from the shards that have it. */
  dropIndexes: { as: login, indexes: list(indexName) },
  /** Runs on a primary or a router, and changes no data. Returns a `RestoreCheck`; repeat it while that is pending. */
  checkRestore: {
    as: login.exactOptional(),
    requestId: text,
    config: opaque<ConfigSettings>().exactOptional(),
    cluster: clusterSettings.exactOptional(),
    /** For a shard, which does not know the cluster's default. */
    writeConcern: opaque().exactOptional(),
    /** Empty for a full restore. */
    namespaces: list(text),
    /** Some members of this replica set have not joined yet. */
    incomplete: flag,
    /** The data is that of a running sharded cluster, so migrations and DDL commands resume, and the shards' indexes may differ. */
    resumes: flag.exactOptional(),
    /** Asks for `hasTtls` in the result. */
    findsTtls: flag.exactOptional(),
    /** For a router: the shards that it must list, each with some of these addresses and no other. */
    shards: list(listedShard).exactOptional(),
  },
};

export type RestoredSettings = {
  /** What the database must have now. */
  readonly cluster: ClusterSettings;
  /** One for each setting that differs from the backup's. */
  readonly warnings: readonly string[];
};

export type RestoreCheck = {
  readonly pending?: true;
  /** Whether any collection of an application has a TTL. */
  readonly hasTtls?: boolean;
  /** Any entry fails the restore. */
  readonly differences: readonly string[];
  readonly warnings: readonly string[];
};

export const DEFAULT_CONCERNS = ['defaultReadConcern', 'defaultWriteConcern'] as const;

/** The default write concern in the settings. The concerns are stored as plain JSON. */
export const defaultWriteConcern = (
  cluster: ClusterSettings | undefined,
): Readonly<Record<string, unknown>> | undefined => {
  const text = cluster?.['defaultWriteConcern'];
  return text === undefined ? undefined : JSON.parse(text);
};

/** Why the default write concern is replaced by majority; null if it can be satisfied. */
export function writeConcernWarning(
  cluster: ClusterSettings,
  { members, modes }: WriteCapacity,
): string | null {
  const { w = 'majority' } = defaultWriteConcern(cluster) ?? {};
  const fits =
    typeof w === 'number' ? w <= members : typeof w !== 'string' || ['majority', ...modes].includes(w);
  return fits
    ? null
    : `the default write concern is majority instead of w: ${JSON.stringify(w)}, which the members cannot satisfy`;
}

/** Whether members with these tags can satisfy a mode of `settings.getLastErrorModes`. */
export const satisfiesMode = (mode: unknown, members: readonly Pick<ConfigMember, 'tags'>[]): boolean =>
  Object.entries(mode as Readonly<Record<string, number>>).every(
    ([tag, count]) => new Set(members.flatMap(({ tags }) => tags?.[tag] ?? [])).size >= count,
  );

export const modesOf = (
  settings: Readonly<Record<string, unknown>> | undefined,
): Readonly<Record<string, unknown>> => (settings?.['getLastErrorModes'] ?? {}) as Record<string, unknown>;

/** The server rejects a configuration with a mode that its members' tags cannot satisfy. */
export const withSatisfiableModes = (
  settings: Readonly<Record<string, unknown>>,
  members: readonly Pick<ConfigMember, 'tags'>[],
): Readonly<Record<string, unknown>> =>
  'getLastErrorModes' in settings
    ? {
        ...settings,
        getLastErrorModes: Object.fromEntries(
          Object.entries(modesOf(settings)).filter(([, mode]) => satisfiesMode(mode, members)),
        ),
      }
    : settings;
