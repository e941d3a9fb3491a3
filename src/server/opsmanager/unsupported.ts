/** Known settings of an automation config that Belay does not carry out. Each is refused or gives a warning. */
import type { Problem } from '../../base/error.ts';
import { NO_ARBITERS } from '../../model/kinds/mongodbRules.ts';
import { formatPath, isMap, type Loose, valueAt } from '../../model/paths.ts';

export const LOG_ROTATION = 'the agent rotates logs by size';

/** `*` stands for each entry of a list. */
const REFUSED: Readonly<Record<string, string>> = {
  'replicaSets.*.members.*.arbiterOnly': NO_ARBITERS,
  'replicaSets.*.force': 'is not supported; use belay force-reconfig',
  'ldap.servers': 'LDAP is not supported',
  oidcProviderConfigs: 'OIDC authentication to MongoDB is not supported',
};

const IGNORED: Readonly<Record<string, string>> = {
  'auth.disabled': 'Belay always enables authentication, so clients need a user',
  'auth.authoritativeSet': 'Belay drops only the users that it created',
  'auth.usersDeleted': 'a user is dropped when it leaves auth.usersWanted',
  'processes.*.args2_6.security.clusterAuthMode': 'members authenticate to each other with a keyfile',
  'processes.*.logRotate': LOG_ROTATION,
  'processes.*.auditLogRotate': LOG_ROTATION,
  'processes.*.lastRestart': 'use belay restart',
  'processes.*.lastResync': 'delete the volume and pod of the member instead',
  'processes.*.lastCompact': 'run the compact command',
  'processes.*.defaultRWConcern': 'run the setDefaultRWConcern command',
  'replicaSets.*.settings': 'replica sets use the default settings',
  'sharding.*.collections': 'run the shardCollection command',
  'sharding.*.tags': 'run the updateZoneKeyRange command',
  'sharding.*.shards.*.tags': 'run the addShardToZone command',
  balancer: 'use belay balancer on NAME, or belay balancer off NAME',
  indexConfigs: 'run the createIndexes command',
  mongosqlds: 'Belay does not run the BI Connector',
  mongots: 'Belay does not run mongot',
  'prometheus.enabled': 'scrape /metrics of the control plane',
};

const isSet = (value: unknown): boolean =>
  Array.isArray(value) || isMap(value) ? Object.keys(value).length > 0 : Boolean(value);

function matches(value: unknown, [key, ...rest]: readonly string[]): readonly PropertyKey[][] {
  if (key === undefined) return isSet(value) ? [[]] : [];
  const keys: PropertyKey[] = key === '*' && Array.isArray(value) ? [...value.keys()] : [key];
  return keys.flatMap((at) => matches(valueAt(value, [at]), rest).map((path) => [at, ...path]));
}

/** The first occurrence of each setting. */
const find = (document: Loose, settings: Readonly<Record<string, string>>): Problem[] =>
  Object.entries(settings).flatMap(([pattern, message]) => {
    const [path] = matches(document, pattern.split('.'));
    return path === undefined ? [] : { path: formatPath(path), message };
  });

export const refusedSettings = (document: Loose): Problem[] => find(document, REFUSED);

export const ignoredSettings = (document: Loose): Problem[] =>
  find(document, IGNORED).map(({ path, message }) => ({ path, message: `has no effect: ${message}` }));
