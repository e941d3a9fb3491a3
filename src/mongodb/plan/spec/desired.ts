/** Converts an admitted document to `Desired`, and lists the spec fields that are not supported. */

import { definedFields } from '../../../base/records.ts';
import { valueOr } from '../../../base/result.ts';
import type { Bytes } from '../../../base/units.ts';
import { keptFields } from '../../../model/convert/conversion.ts';
import { asksForX509, INTERNAL_CLUSTER } from '../../../model/convert/security.ts';
import {
  type MaintenanceWindow,
  type MongoDBSpec,
  memberSettings,
  nestConfig,
  parseBytes,
  parseCpuMillis,
  parseDuration,
  type ShardedClusterSpec,
  WEEKDAYS,
} from '../../../model/index.ts';
import { hasOldDefaults } from '../../../model/kinds/backupDefaults.ts';
import { namedSource } from '../../../model/kinds/dataSource.ts';
import { parallelShardsOf } from '../../../model/kinds/parallelShards.ts';
import { capabilitiesOf } from '../../../model/kinds/platforms.ts';
import { protectionOf } from '../../../model/kinds/protection.ts';
import { memberX509Obstacle } from '../../../model/kinds/security.ts';
import { siteSlots } from '../../../model/kinds/sites.ts';
import { AFTER_START, FIND_EARLIER_DATA_ANNOTATION } from '../../../model/kinds/storageSource.ts';
import { timingFrom } from '../../../model/kinds/timing.ts';
import { withClientCertificates } from '../../../model/mongodb/clientCertificates.ts';
import {
  defaultModes,
  UNSET_MECHANISMS_ANNOTATION,
  withMechanisms,
} from '../../../model/mongodb/mechanisms.ts';
import { isMap, type Loose } from '../../../model/schema/paths.ts';
import { millisOf } from '../../../model/schema/quantity.ts';
import { desiredExposure } from '../changes/exposure/policy.ts';
import type {
  Desired,
  DesiredComponent,
  DesiredMember,
  DesiredShards,
  DesiredWindow,
} from '../core/types.ts';
import { desiredBackup, keepsBackups } from '../protection/backup/desired.ts';

export interface DesiredSource {
  readonly metadata: {
    readonly uid: string;
    readonly namespace: string;
    readonly name: string;
    readonly generation: number;
    readonly deletionTimestamp: string | null;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec: MongoDBSpec;
}

/** Translates an admitted spec (validated, defaults filled in, version resolved to a pinned build). */
export function desiredFrom(source: DesiredSource): Desired {
  const { metadata, spec } = source;
  const configOf = (given: Loose): Loose =>
    withClientCertificates(
      withMechanisms(nestConfig(given), spec.security.authentication.modes, unsetMechanismsOf(source)),
      spec.security.authentication.requireClientTLSAuthentication,
    );
  return {
    uid: metadata.uid,
    namespace: metadata.namespace,
    name: metadata.name,
    ...setNameOf(source),
    ...(spec.type === 'ReplicaSet' && spec.adoption && { adoption: spec.adoption }),
    ...(spec.migration && { migration: spec.migration }),
    generation: metadata.generation,
    ...dataSourceOf(source),
    ...(findsEarlierData(source) && { findsEarlierData: true }),
    type: spec.type,
    platform: spec.platform,
    ...desiredPods(source),
    version: spec.version,
    ...(spec.maintenance.patches === 'Automatic' && { automaticPatches: true }),
    members: membersOf(spec),
    sharded: shardedOf(spec, configOf),
    mongodConfig: configOf(spec.additionalMongodConfig),
    tlsMode: spec.security.tls.mode,
    ...internalClusterOf(source),
    certificateDomains: spec.security.tls.additionalCertificateDomains,
    memoryBytes: bytes(spec.resources.memory),
    cpus: cpus(spec.resources.cpu),
    volumeBytes: bytes(spec.storage.size),
    ...(spec.storage.maxSize !== undefined &&
      !capabilitiesOf(spec).volumesOnHostDisk && { maxVolumeBytes: bytes(spec.storage.maxSize) ?? 0 }),
    port: spec.port ?? null,
    ...placementOf(spec),
    ...(spec.type !== 'Standalone' &&
      definedFields({ sites: spec.sites, replicaSetSettings: spec.replicaSetSettings })),
    ...certificatesOf(spec),
    roles: spec.security.roles.map((r) => ({
      role: r.role,
      db: r.db,
      privileges: r.privileges,
      roles: r.roles,
      authenticationRestrictions: r.authenticationRestrictions,
    })),
    interruption: spec.maintenance.interruption === 'Allowed',
    ...autoReplaceOf(spec),
    ...(spec.maintenance.acknowledgedAdvisories && {
      acknowledgedAdvisories: spec.maintenance.acknowledgedAdvisories,
    }),
    maxParallelShards: parallelShardsOf(spec),
    windows: spec.maintenance.windows.map(windowOf),
    ...(spec.timing && { timing: timingFrom(spec.timing) }),
    suspend: spec.suspend,
    paused: spec.paused,
    deleting:
      metadata.deletionTimestamp === null
        ? null
        : { keepVolumes: false, ...keepsBackups(metadata.annotations) },
    ...desiredBackup(spec, metadata.name),
    ...(hasOldDefaults(source) && { oldBackupDefaults: true }),
    protection: protectionOf(spec),
    ...initialSyncOf(spec),
    ...desiredExposure(spec),
    ...(spec.dataAccess?.enabled ? { dataAccess: spec.dataAccess } : {}),
  };
}

function unsetMechanismsOf({ metadata, spec: { security } }: DesiredSource): string | undefined {
  const listed = new Set<string>(security.authentication.modes);
  const hasDefaults = defaultModes(security.tls.mode).every((mode) => listed.has(mode));
  return hasDefaults ? metadata.annotations?.[UNSET_MECHANISMS_ANNOTATION] : undefined;
}

function setNameOf({ metadata, spec }: DesiredSource): Pick<Desired, 'replicaSetName'> {
  const own = spec.type === 'ReplicaSet' ? spec.replicaSetName : undefined;
  const name = spec.type === 'ShardedCluster' ? undefined : (spec.kubernetes?.groups[0]?.replicaSet ?? own);
  return name === undefined || name === metadata.name ? {} : { replicaSetName: name };
}

function internalClusterOf({ metadata, spec }: DesiredSource): Pick<Desired, 'internalCluster'> {
  const given = spec.security.authentication.internalCluster;
  if (given !== undefined) return given === 'X509' ? { internalCluster: given } : {};
  const ignored = asksForX509(keptFields(metadata.annotations ?? {})[INTERNAL_CLUSTER]);
  return ignored && memberX509Obstacle(spec) === null ? { internalCluster: 'deferred' } : {};
}

function initialSyncOf({ initialSync, backup }: MongoDBSpec): Pick<Desired, 'initialSync'> {
  if (initialSync !== undefined) return { initialSync };
  return backup?.enabled && backup.recoveryWindow !== undefined ? { initialSync: 'Auto' } : {};
}

function desiredPods({ metadata, spec }: DesiredSource): Pick<Desired, 'kubernetes'> {
  if (spec.kubernetes === undefined) return {};
  const retained = spec.suspend && metadata.annotations?.['belay.dev/kept-by-delete'] !== undefined;
  return { kubernetes: { ...spec.kubernetes, persistent: spec.persistent, retained } };
}

function autoReplaceOf({ maintenance }: MongoDBSpec): Pick<Desired, 'autoReplaceMillis'> {
  const after = parseDuration(maintenance.autoReplaceAfter ?? '');
  return after.ok ? { autoReplaceMillis: after.value } : {};
}

function placementOf({
  placement,
}: MongoDBSpec): Pick<Desired, 'hosts' | 'hostLabels' | 'spreadLabel' | 'spreadRequired'> {
  const { hosts = null, hostSelector, spread, spreadLabel } = placement;
  return {
    hosts,
    ...(hostSelector === undefined ? {} : { hostLabels: hostSelector.matchLabels }),
    ...(spreadLabel === undefined ? {} : { spreadLabel }),
    ...(spread === 'required' ? { spreadRequired: true } : {}),
  };
}

function certificatesOf({ security, kubernetes }: MongoDBSpec): Pick<Desired, 'suppliedCertificates'> {
  const { mode, certsSecretPrefix, ca = null } = security.tls;
  // Files in pods take the place of Secrets.
  const prefix = kubernetes?.caFile === undefined ? certsSecretPrefix : '';
  return prefix === undefined || mode === 'disabled' ? {} : { suppliedCertificates: { prefix, ca } };
}

/** A Standalone is run as a one-member set, to which members can be added later. */
function membersOf(spec: MongoDBSpec): readonly DesiredMember[] {
  if (spec.type === 'ShardedCluster') return [];
  if (spec.type !== 'ReplicaSet') return [memberSettings(undefined)];
  if (spec.adoption?.backupsOnly) return [memberSettings({ votes: 0, priority: 0, hidden: true })];
  if (spec.sites !== undefined) return siteSlots(spec.sites, spec.members);
  return Array.from({ length: spec.members }, (_, i) => memberSettings(spec.memberConfig[i]));
}

/** A component inherits the settings that it omits, except that routers do not inherit mongod options. */
function shardedOf(spec: MongoDBSpec, configOf: (given: Loose) => Loose): DesiredShards | null {
  if (spec.type !== 'ShardedCluster') return null;
  const component = (count: number, part: ShardedPart): DesiredComponent => {
    const own = nestConfig(part.additionalMongodConfig);
    const shared = configOf(spec.additionalMongodConfig);
    const memberConfig = part === spec.mongos ? [] : (part.memberConfig ?? spec.memberConfig);
    return {
      members:
        spec.sites !== undefined && part !== spec.mongos
          ? siteSlots(spec.sites, count)
          : Array.from({ length: count }, (_, i) => memberSettings(memberConfig?.[i])),
      mongodConfig: part === spec.mongos ? configOf(part.additionalMongodConfig) : merged(shared, own),
      memoryBytes: bytes(part.resources?.memory ?? spec.resources.memory),
      cpus: cpus(part.resources?.cpu ?? spec.resources.cpu),
      volumeBytes: bytes(part.storage?.size ?? spec.storage.size),
    };
  };
  const overrides = (spec.shardOverrides ?? []).flatMap((override) => {
    const shard = component(override.members ?? spec.mongodsPerShardCount, overridden(spec.shard, override));
    return override.shardIndexes.map((index) => [index, shard] as const);
  });
  return {
    shardCount: spec.shardCount,
    ...(spec.maintenance.shardRemoval === 'Allowed' && { keptShards: spec.shardCount }),
    ...(overrides.length === 0 ? {} : { overrides: Object.fromEntries(overrides) }),
    shard: component(spec.mongodsPerShardCount, spec.shard),
    config: component(spec.configServerCount, spec.configSrv),
    router: component(spec.mongosCount, spec.mongos),
  };
}

type DataPart = ShardedClusterSpec['shard'];
type ShardedPart = ShardedClusterSpec['mongos'] & Partial<DataPart>;

const overridden = (shard: DataPart, override: DataPart): DataPart => ({
  memberConfig: override.memberConfig ?? shard.memberConfig,
  additionalMongodConfig: merged(
    nestConfig(shard.additionalMongodConfig),
    nestConfig(override.additionalMongodConfig),
  ),
  resources: { ...shard.resources, ...override.resources },
  storage: { ...shard.storage, ...override.storage },
});

/** Deep merge. */
function merged(under: Loose, over: Loose): Loose {
  const result: Record<string, unknown> = { ...under };
  for (const [key, value] of Object.entries(over)) {
    const below = result[key];
    result[key] = isMap(below) && isMap(value) ? merged(below, value) : value;
  }
  return result;
}

/** Converts days and a start time to a cron expression. */
function windowOf(window: MaintenanceWindow): DesiredWindow {
  const { days = [], start = '00:00', timeZone } = window;
  const [hour, minute] = start.split(':').map(Number);
  const cron = window.cron ?? `${minute} ${hour} * * ${days.map((d) => WEEKDAYS.indexOf(d)).join(',')}`;
  const when = window.cron === undefined ? `${days.join(', ')} ${start}` : window.cron;
  const text = `${when} for ${window.duration}, ${timeZone}`;
  return { cron, timeZone, durationMillis: millisOf(window.duration), text };
}

/** Admission has already validated the quantity. */
const bytes = (text: string | undefined): Bytes | null => valueOr(parseBytes(text ?? ''), null);

function cpus(text: string | undefined): number | null {
  if (text === undefined) return null;
  const parsed = parseCpuMillis(text);
  return parsed.ok ? parsed.value / 1000 : null;
}

const findsEarlierData = ({ metadata, spec }: DesiredSource): boolean =>
  metadata.annotations?.[FIND_EARLIER_DATA_ANNOTATION] !== undefined || spec.backup?.enabled === true;

function dataSourceOf({ metadata, spec }: DesiredSource): Pick<Desired, 'clone' | 'ownData'> {
  const clone = namedSource(spec);
  const { storage, pauseExpiry, fallback } = spec.dataSource ?? {};
  if (storage !== undefined) return { ownData: { storage, pauseExpiry, fallback } };
  const isAdopted = spec.type === 'ReplicaSet' && spec.adoption !== undefined;
  const origin = metadata.annotations?.[FIND_EARLIER_DATA_ANNOTATION];
  // A recovery has searched the storage for its `dataSource`, and a user has asked for an empty start.
  const isChosen = clone === undefined ? origin === AFTER_START : origin !== undefined;
  const searches = spec.backup?.enabled && !isAdopted && !isChosen;
  return {
    ...(clone && { clone }),
    ...(searches && spec.backup && { ownData: { storage: spec.backup.storage, needsChoice: true } }),
  };
}
