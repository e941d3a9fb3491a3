import type { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { resolveVersion } from '../mongodb/catalog.ts';
import { keyPath, managedKeyProblems, routerlessKeys, unclearKeyProblems } from '../mongodb/managedKeys.ts';
import { envelope } from '../schema/envelope.ts';
import { hasHostBits, isDnsLabel, isDnsName, isWholeInternet } from '../schema/network.ts';
import {
  booleanAt,
  isMap,
  type Loose,
  listAt,
  mapAt,
  numberAt,
  splitPath,
  textAt,
  valueAt,
} from '../schema/paths.ts';
import { parseDuration } from '../schema/quantity.ts';
import { neverComes } from '../schema/schedule.ts';
import { adoptionProblems } from './adoption.ts';
import { backupPolicyProblems } from './backupRules.ts';
import { isBackupsOnlySpec } from './backupsOnly.ts';
import { dataAccessProblems } from './dataAccess.ts';
import { dataSourceProblems } from './dataSource.ts';
import { horizonProblems } from './horizons.ts';
import { kubernetesProblems } from './kubernetes.ts';
import { checkMembers } from './memberRules.ts';
import { migrationSpecProblems } from './migration.ts';
import {
  anyMongodbSpecSchema,
  FIELDS_BY_TYPE,
  mongodbSchema,
  replicaSetSpecSchema,
  shardedClusterSpecSchema,
  standaloneSpecSchema,
} from './mongodb.ts';
import { fcvFormProblems } from './mongodbFcv.ts';
import { checkOptions, configFields } from './mongodbOptions.ts';
import { copyProblems, restoreTimeProblems, windowSeriesProblems, windowWarnings } from './recoveryWindow.ts';
import { checkRoles } from './roleRules.ts';
import { memberX509Obstacle } from './security.ts';
import { overrideSections } from './shards.ts';
import { isWatched, watchProblems } from './watch.ts';

const STATUS = mongodbSchema.shape.status;
const BY_TYPE: Readonly<Record<string, z.ZodType>> = {
  Standalone: envelope('MongoDB', standaloneSpecSchema, STATUS),
  ReplicaSet: envelope('MongoDB', replicaSetSpecSchema, STATUS),
  ShardedCluster: envelope('MongoDB', shardedClusterSpecSchema, STATUS),
};
const ANY_TYPE = envelope('MongoDB', anyMongodbSpecSchema, STATUS);

/** Longest name of a MongoDB: `<name>-49-svc-external` must still be a DNS label. */
export const MAX_SET_NAME_LENGTH = 63 - '-49-svc-external'.length;
/** The longest name of a sharded cluster, whose longest derived name is `<name>-mongos-99-svc-external`. */
export const MAX_SHARDED_NAME_LENGTH = 63 - '-mongos-99-svc-external'.length;

/** The schema for one document: that of its type, or one with all fields when the type is not right. */
export function mongodbInputSchema(document: Loose): z.ZodType {
  return BY_TYPE[textAt(document, 'spec', 'type') ?? ''] ?? ANY_TYPE;
}

/** Better words for fields that exist, but elsewhere. */
export function explainMongodbField(
  path: readonly PropertyKey[],
  name: string,
  document: Loose,
): string | undefined {
  const at = path.map(String).join('.');
  const owner = FIELDS_BY_TYPE[name];
  if (at === 'spec' && owner !== undefined) {
    return `applies only to type ${owner}, not to ${textAt(document, 'spec', 'type')}`;
  }
  if (at === 'spec' && name === 'arbiters') return NO_ARBITERS;
  if (/\.memberConfig\.\d+$/.test(at) && /^arbiter/i.test(name)) return NO_ARBITERS;
  if (name === 'shardNames') return 'list the shards by number in shardIndexes, such as [0, 1]';
  if (at === 'spec.security.tls' && name === 'enabled') return 'set spec.security.tls.mode instead';
  return undefined;
}

/** Why arbiters are refused. */
export const NO_ARBITERS =
  'arbiters are not supported, because they store no data and reduce write durability; use a data-bearing member';

/** Rules about several fields of a MongoDB. Works on unfinished documents too: whatever is not right is left out. */
export function mongodbRules(document: Loose): { problems: Problem[]; warnings: Problem[] } {
  const found = { problems: [] as Problem[], warnings: [] as Problem[] };
  const spec = mapAt(document, 'spec');
  checkName(document, found.problems);
  if (isWatched(document)) {
    const defaults = replicaSetSpecSchema.parse({ type: 'ReplicaSet', members: 1 });
    return { ...found, problems: [...found.problems, ...watchProblems(spec, defaults)] };
  }
  checkVersion(spec, found);
  checkMembers(spec, found);
  checkConfig(spec, found.problems);
  checkOptions(document, found);
  checkAuthentication(spec, found.problems);
  checkRoles(spec, found.problems);
  checkExposure(spec, found);
  found.problems.push(...horizonProblems(spec), ...adoptionProblems(spec), ...migrationSpecProblems(spec));
  found.problems.push(...dataSourceProblems(spec));
  checkWindows(spec, found.problems);
  found.warnings.push(...windowWarnings(spec));
  checkSingles(spec, found);
  found.problems.push(...kubernetesProblems(document));
  return found;
}

type Found = { problems: Problem[]; warnings: Problem[] };

function checkName(document: Loose, problems: Problem[]): void {
  const name = textAt(document, 'metadata', 'name');
  // The schema says already what is wrong with a text that is no DNS name at all, but of one that is too long a larger limit.
  if (name === undefined || !(isDnsName(name) || /^[-a-z0-9]{64,}$/.test(name))) return;
  const path = 'metadata.name';
  const sharded = textAt(document, 'spec', 'type') === 'ShardedCluster';
  const most = sharded ? MAX_SHARDED_NAME_LENGTH : MAX_SET_NAME_LENGTH;
  if (!/^[a-z]/.test(name)) {
    problems.push({
      path,
      message: 'must start with a letter, because member and service names are derived from it',
    });
  } else if (name.length > most) {
    const message = `has ${name.length} characters; the maximum is ${most}, because member and service names are derived from it`;
    problems.push({ path, message });
  } else if (name.includes('--')) {
    // Elsewhere than in `default` a service is called NAMESPACE--MEMBER: two clusters could meet in one name.
    problems.push({
      path,
      message: 'must not contain consecutive hyphens, which separate the namespace in service names',
    });
  } else if (!isDnsLabel(name)) {
    problems.push({
      path,
      message: 'must not contain dots, because member and service names are derived from it',
    });
  }
}

function checkVersion(spec: Loose, found: Found): void {
  const version = textAt(spec, 'version');
  if (version !== undefined) {
    const resolved = resolveVersion(version);
    if (resolved.kind === 'refused') found.problems.push({ path: 'spec.version', message: resolved.message });
    else if (resolved.warning !== undefined) {
      found.warnings.push({ path: 'spec.version', message: resolved.warning });
    }
  }
  found.problems.push(...fcvFormProblems(spec));
}

function checkConfig(spec: Loose, problems: Problem[]): void {
  for (const [field] of configFields(spec)) {
    const config = valueAt({ spec }, splitPath(field));
    for (const { key, message } of [...managedKeyProblems(config), ...unclearKeyProblems(config)]) {
      problems.push({ path: keyPath(field, key), message });
    }
  }
  const routers = mapAt(spec, 'mongos')['additionalMongodConfig'];
  for (const key of isMap(routers) ? routerlessKeys(routers) : [])
    problems.push({
      path: `spec.mongos.additionalMongodConfig.${key}`,
      message: 'does not apply to mongos, which stores no data; set it in spec.shard or spec.configSrv',
    });
  if (
    textAt(spec, 'type') === 'ShardedCluster' &&
    Object.keys(mapAt(spec, 'additionalMongodConfig')).length > 0
  ) {
    problems.push({
      path: 'spec.additionalMongodConfig',
      message:
        'for a ShardedCluster, set additionalMongodConfig in spec.shard, spec.configSrv or spec.mongos',
    });
  }
}

function checkAuthentication(spec: Loose, problems: Problem[]): void {
  const authentication = mapAt(spec, 'security', 'authentication');
  const tls = mapAt(spec, 'security', 'tls');
  if (authentication['enabled'] === false) {
    const message = 'authentication cannot be disabled; remove this field and create a MongoDBUser';
    problems.push({ path: 'spec.security.authentication.enabled', message });
  }
  if (tls['ca'] !== undefined && tls['certsSecretPrefix'] === undefined)
    problems.push({
      path: 'spec.security.tls.ca',
      message: 'needs certificates from that CA; set spec.security.tls.certsSecretPrefix',
    });
  const mode = textAt(tls, 'mode') ?? 'requireTLS';
  if (authentication['requireClientTLSAuthentication'] === true && mode !== 'requireTLS')
    problems.push({
      path: 'spec.security.authentication.requireClientTLSAuthentication',
      message: `needs spec.security.tls.mode requireTLS, not ${mode}`,
    });
  const obstacle = authentication['internalCluster'] === 'X509' ? memberX509Obstacle(spec) : null;
  if (obstacle !== null)
    problems.push({ path: 'spec.security.authentication.internalCluster', message: obstacle });
  if (!listAt(authentication, 'modes').includes('X509')) return;
  if (mode === 'disabled' || mode === 'allowTLS') {
    const message = `X509 needs spec.security.tls.mode preferTLS or requireTLS, not ${mode}`;
    problems.push({ path: 'spec.security.authentication.modes', message });
  }
}

const MAX_CIDRS = 256;

function checkExposure(spec: Loose, found: Found): void {
  if (!isMap(spec['exposure'])) return;
  const cidrs = listAt(spec, 'exposure', 'cidrs');
  const path = 'spec.exposure.cidrs';
  if (cidrs.length === 0 && booleanAt(spec, 'exposure', 'enabled') !== false) {
    found.problems.push({
      path,
      message: 'at least one CIDR range is required, such as "203.0.113.0/24"',
    });
  }
  if (cidrs.length > MAX_CIDRS) {
    found.problems.push({ path, message: `can have at most ${MAX_CIDRS} ranges; combine them` });
    return;
  }
  const tls = textAt(spec, 'security', 'tls', 'mode') ?? 'requireTLS';
  if (tls !== 'requireTLS' && booleanAt(spec, 'exposure', 'enabled') !== false)
    found.warnings.push({
      path: 'spec.exposure',
      message: 'external clients can connect without encryption; set spec.security.tls.mode to requireTLS',
    });
  for (const [index, cidr] of cidrs.entries()) {
    if (typeof cidr !== 'string') continue;
    if (cidrs.indexOf(cidr) < index)
      found.problems.push({ path: `${path}[${index}]`, message: `${cidr} is listed twice` });
    if (isWholeInternet(cidr))
      found.warnings.push({
        path: `${path}[${index}]`,
        message: `${cidr} allows connections from any address`,
      });
    else if (hasHostBits(cidr))
      found.warnings.push({
        path: `${path}[${index}]`,
        message: `${cidr} allows its whole network; for one address, use /32`,
      });
  }
}

/** What would wait for ever would wait in silence. */
function checkCron(path: string, text: string | undefined, problems: Problem[]): void {
  if (text !== undefined && neverComes(text))
    problems.push({ path, message: 'never matches: that day does not exist in the specified months' });
}

function checkWindows(spec: Loose, problems: Problem[]): void {
  for (const [index, window] of listAt(spec, 'maintenance', 'windows').entries()) {
    if (!isMap(window)) continue;
    const path = `spec.maintenance.windows[${index}]`;
    const weekly = window['days'] !== undefined || window['start'] !== undefined;
    const cron = window['cron'] !== undefined;
    if (weekly && cron)
      problems.push({ path, message: 'must have either days and start, or cron, but not both' });
    else if (!cron && (listAt(window, 'days').length === 0 || window['start'] === undefined)) {
      problems.push({ path, message: 'needs days and start, such as days: [Sat], start: "02:00", or cron' });
    }
    checkCron(`${path}.cron`, textAt(window, 'cron'), problems);
    const duration = parseDuration(textAt(window, 'duration') ?? '');
    if (duration.ok && (duration.value < 60_000 || duration.value > 7 * 86_400_000)) {
      problems.push({ path: `${path}.duration`, message: 'must be from 1m to 7d' });
    }
  }
  problems.push(
    ...backupPolicyProblems(spec),
    ...windowSeriesProblems(spec),
    ...copyProblems(spec),
    ...restoreTimeProblems(spec),
  );
  const seen = new Set<string>();
  for (const [index, schedule] of listAt(spec, 'backup', 'schedules').entries()) {
    checkCron(`spec.backup.schedules[${index}].cron`, textAt(schedule, 'cron'), problems);
    const name = textAt(schedule, 'name');
    if (name === undefined) continue;
    if (seen.has(name)) {
      problems.push({ path: `spec.backup.schedules[${index}].name`, message: `${name} is listed twice` });
    }
    seen.add(name);
  }
}

/** Groups of a sharded cluster that can spare nobody when there is one of them. */
const SINGLES = [
  ['spec.mongodsPerShardCount', 'member in each shard'],
  ['spec.configServerCount', 'config server'],
  ['spec.mongosCount', 'router'],
] as const;

function checkSingles(spec: Loose, found: Found): void {
  const type = textAt(spec, 'type');
  const single = type === 'Standalone' || (type === 'ReplicaSet' && numberAt(spec, 'members') === 1);
  if (single && !isBackupsOnlySpec(spec) && textAt(spec, 'maintenance', 'interruption') !== 'Allowed') {
    found.warnings.push({
      path: 'spec.maintenance.interruption',
      message:
        'restarting a single member causes downtime, so upgrades and repairs are blocked until this is Allowed',
    });
  }
  const overridden = overrideSections(spec).map(({ path }) => [`${path}.members`, 'member'] as const);
  if (type === 'ShardedCluster' && textAt(spec, 'maintenance', 'interruption') !== 'Allowed')
    for (const [path, what] of [...SINGLES, ...overridden])
      if (valueAt({ spec }, splitPath(path)) === 1)
        found.warnings.push({
          path,
          message: `with 1 ${what}, every restart causes downtime, so upgrades and repairs are blocked until you add more or set spec.maintenance.interruption to Allowed`,
        });
  found.problems.push(...dataAccessProblems(spec));
}
