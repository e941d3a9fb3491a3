/** Known settings of an automation config that Belay does not carry out. */
import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { NO_ARBITERS } from '../../model/kinds/mongodbRules.ts';
import {
  formatPath,
  isMap,
  type Loose,
  listAt,
  textAt,
  valueAt,
  withoutNulls,
} from '../../model/schema/paths.ts';
import { mapsAt } from '../features/projects/config.ts';

export const LOG_ROTATION = 'the agent rotates logs by size';

/** `*` stands for each entry of a list. */
const REFUSED: Readonly<Record<string, string>> = {
  'replicaSets.*.members.*.arbiterOnly': NO_ARBITERS,
  'replicaSets.*.force': 'is not supported; use belay force-reconfig',
  'ldap.servers': 'LDAP is not supported',
  oidcProviderConfigs: 'OIDC authentication to MongoDB is not supported',
};

interface Change {
  readonly stored: Loose;
  readonly next: Loose;
}

interface Setting {
  /** What Belay does, or what the user can do instead. */
  readonly advice: string;
  /** The value describes what Belay does anyway. Defaults to empty and zero values. */
  readonly inEffect?: (value: unknown) => boolean;
}

interface Action extends Setting {
  /** A new value is accepted, because it asks for nothing that Belay leaves undone. */
  readonly accepts?: (value: unknown, change: Change) => boolean;
}

/** Typed clients fill unset fields with these. */
const isEmpty = (value: unknown): boolean =>
  Array.isArray(value) ? value.length === 0 : isMap(value) ? Object.values(value).every(isEmpty) : !value;

const hasOnly =
  (defaults: Loose) =>
  (value: unknown): boolean =>
    isMap(value) && Object.entries(value).every(([name, given]) => equalValues(given, defaults[name]));

const REPLICA_SET_DEFAULTS: Loose = {
  chainingAllowed: true,
  heartbeatIntervalMillis: 2_000,
  heartbeatTimeoutSecs: 10,
  electionTimeoutMillis: 10_000,
  catchUpTimeoutMillis: -1,
  catchUpTakeoverDelayMillis: 30_000,
  getLastErrorModes: {},
  getLastErrorDefaults: { w: 1, wtimeout: 0 },
};

const hasProcesses = (config: Loose): boolean => listAt(config, 'processes').length > 0;

/** The entry of `usersDeleted` names only users that this change removes from `usersWanted`. */
function isDropped(entry: unknown, { stored, next }: Change): boolean {
  const databases = [...listAt(entry, 'dbs'), textAt(entry, 'db')].filter(Boolean);
  const wants = (config: Loose, db: unknown): boolean =>
    mapsAt(config, 'auth', 'usersWanted').some((u) => u['user'] === textAt(entry, 'user') && u['db'] === db);
  return databases.length > 0 && databases.every((db) => wants(stored, db) && !wants(next, db));
}

/** Settings that MongoDB's operator and exported configs contain, and that do no harm without effect. Each warns. */
const IGNORED: Readonly<Record<string, Setting>> = {
  'auth.disabled': { advice: 'Belay always enables authentication, so clients need a user' },
  'auth.authoritativeSet': { advice: 'Belay drops only the users that it created' },
  'processes.*.args2_6.security.clusterAuthMode': {
    advice: 'set keyFile or x509; Belay goes through the transitional modes itself',
    inEffect: (value) => !value || value === 'keyFile' || value === 'x509',
  },
  'processes.*.logRotate': { advice: LOG_ROTATION },
  'processes.*.auditLogRotate': { advice: LOG_ROTATION },
  'processes.*.cpuAffinity': { advice: 'limit the CPU of the pod' },
  'processes.*.numCores': { advice: 'limit the CPU of the pod' },
  'replicaSets.*.settings': {
    advice: 'replica sets use the default settings',
    inEffect: hasOnly(REPLICA_SET_DEFAULTS),
  },
  'replicaSets.*.writeConcernMajorityJournalDefault': {
    advice: 'majority writes always wait for the journal',
    inEffect: (value) => String(value) !== 'false',
  },
  'prometheus.enabled': { advice: 'scrape /metrics of the control plane' },
};

/**
 * Actions that a client would believe done at the goal state. A new one is refused. One that is already stored warns,
 * so that clients can still send it back.
 */
const ACTIONS: Readonly<Record<string, Action>> = {
  'auth.usersDeleted.*': {
    advice: 'a user is dropped when it leaves auth.usersWanted; for any other, run the dropUser command',
    accepts: (entry, change) => !hasProcesses(change.stored) || isDropped(entry, change),
  },
  'processes.*.defaultRWConcern': { advice: 'run the setDefaultRWConcern command' },
  'processes.*.lastKmipMasterKeyRotation': { advice: 'Belay does not rotate encryption keys' },
  'processes.*.backupRestoreUrl': { advice: 'create a Restore under belay/restores' },
  'sharding.*.collections.*': { advice: 'run the shardCollection command' },
  'sharding.*.tags.*': { advice: 'run the updateZoneKeyRange command' },
  'sharding.*.shards.*.tags.*': { advice: 'run the addShardToZone command' },
  balancer: { advice: 'use belay balancer on NAME, or belay balancer off NAME' },
  'indexConfigs.*': { advice: 'run the createIndexes command' },
  'mongosqlds.*': { advice: 'Belay does not run the BI Connector' },
  'mongots.*': { advice: 'Belay does not run mongot' },
};

interface Match {
  readonly path: readonly PropertyKey[];
  readonly value: unknown;
}

function matches(value: unknown, [key, ...rest]: readonly string[]): readonly Match[] {
  if (key === undefined) return value == null ? [] : [{ path: [], value: withoutNulls(value) }];
  const keys: PropertyKey[] = key === '*' && Array.isArray(value) ? [...value.keys()] : [key];
  return keys.flatMap((at) =>
    matches(valueAt(value, [at]), rest).map((match) => ({ ...match, path: [at, ...match.path] })),
  );
}

const occurrences = (document: Loose, pattern: string, inEffect = isEmpty): readonly Match[] =>
  matches(document, pattern.split('.')).filter(({ value }) => !inEffect(value));

const atFirst = ([first]: readonly Match[], message: string): Problem[] =>
  first === undefined ? [] : [{ path: formatPath(first.path), message }];

const ALL_PROCESSES: Readonly<Record<string, string>> = {
  disabled:
    'Belay shuts down only a whole deployment; disable all processes, or take a maintenance lock on this one',
  manualMode: 'Belay suspends the automation of only a whole deployment; set it in all processes',
};

export const refusedSettings = (document: Loose): Problem[] => [
  ...Object.entries(REFUSED).flatMap(([pattern, message]) =>
    atFirst(
      occurrences(document, pattern, (value) =>
        isMap(value) ? Object.keys(value).length === 0 : isEmpty(value),
      ),
      message,
    ),
  ),
  ...Object.entries(ALL_PROCESSES).flatMap(([field, message]) => {
    const set = occurrences(document, `processes.*.${field}`);
    return set.length < listAt(document, 'processes').length ? atFirst(set, message) : [];
  }),
];

export const ignoredSettings = (document: Loose): Problem[] =>
  Object.entries<Setting>({ ...IGNORED, ...ACTIONS }).flatMap(([pattern, { advice, inEffect }]) =>
    atFirst(occurrences(document, pattern, inEffect), `has no effect: ${advice}`),
  );

/** A typed client adds zero values to what it has read. */
function withoutEmpty(value: unknown): unknown {
  if (!isMap(value)) return value;
  const entries = Object.entries(value).filter(([, item]) => !isEmpty(item));
  return Object.fromEntries(entries.map(([key, item]) => [key, withoutEmpty(item)]));
}

/** `next` is the document as the client sent it, without defaults. */
export const unsupportedChanges = (stored: Loose, next: Loose): Problem[] =>
  Object.entries(ACTIONS).flatMap(([pattern, { advice, inEffect, accepts }]) => {
    const known = occurrences(stored, pattern, inEffect).map(({ value }) => withoutEmpty(value));
    const added = occurrences(next, pattern, inEffect).filter(
      ({ value }) =>
        !known.some((old) => equalValues(old, withoutEmpty(value))) && !accepts?.(value, { stored, next }),
    );
    return atFirst(added, `is not supported: ${advice}`);
  });
