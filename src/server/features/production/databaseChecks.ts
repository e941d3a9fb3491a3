/** The production checks of one database. */

import type { ProductionFinding } from '../../../api/production.ts';
import { belay } from '../../../base/commandLine.ts';
import { DAY, formatCount, HOUR, type Millis } from '../../../base/units.ts';
import { needsAttention, nextSteps, summarize } from '../../../model/display/summary.ts';
import { windowStorages } from '../../../model/kinds/recoveryWindow.ts';
import { kubectlCreate } from '../../../model/remedies/kubectl.ts';
import { backUpText } from '../../../mongodb/plan/core/remedyScope.ts';
import { desiredFrom, groupsOf } from '../../../mongodb/plan/index.ts';
import { MEMORY_PATH } from '../../../mongodb/plan/status/memory.ts';
import { kubernetesNamespaceOf, patch, withNewStorage } from './fixes.ts';
import type { Database, Installation } from './observe.ts';

export type Check = (database: Database, installation: Installation) => readonly ProductionFinding[];

/** PBM saves the oplog every ten minutes by default. An archive that is behind fails BackupReady much sooner. */
const MAX_RECOVERY_POINT_AGE: Millis = HOUR;
/** Allows a monthly drill. */
const MAX_DRILL_AGE: Millis = 35 * DAY;

const describe = ({ metadata }: Database): string =>
  belay(metadata.namespace, 'describe', 'mongodb', metadata.name);

const change = (database: Database, message: string, spec: object): ProductionFinding => ({
  message,
  fix: 'run this, and make the same change in your file',
  command: patch(database, spec),
});

export const health: Check = (database) => {
  const shown = { metadata: database.metadata, status: database.status ?? {} };
  const { label, message } = summarize(shown);
  if (label === 'Ready' || (!needsAttention(label) && shown.status.health?.state === 'Healthy')) return [];
  const step = needsAttention(label) ? nextSteps(shown).find(({ losesData }) => !losesData) : undefined;
  return [
    {
      message: `${label}: ${message}`,
      fix: step?.description ?? 'see its state',
      command: step?.command ?? describe(database),
    },
  ];
};

export const members: Check = (database) => {
  const { metadata, spec } = database;
  if (spec.type === 'Standalone')
    return [
      {
        message: 'a Standalone has one member',
        fix: 'its type cannot change: write a replica set, fill it with belay restore clone -f, and suspend or delete this one',
        command: belay(metadata.namespace, 'init', `${metadata.name}-rs`),
      },
    ];
  return groupsOf(desiredFrom(database)).flatMap(({ name, role, component }) => {
    const voters = component.members.filter(({ votes }) => votes === 1).length;
    if (role === 'router' || voters >= 3) return [];
    const message = `${name} has ${formatCount(voters, 'voting member')}`;
    if (
      role === 'shardServer' &&
      spec.type === 'ShardedCluster' &&
      spec.shardOverrides?.some((one) => one.members)
    )
      return { message, fix: 'raise mongodsPerShardCount, or members in spec.shardOverrides' };
    const field = {
      replicaSet: 'members',
      shardServer: 'mongodsPerShardCount',
      configServer: 'configServerCount',
    }[role];
    return change(database, message, { [field]: component.members.length + 3 - voters });
  });
};

/** Names a member to move, which the warnings of the status do not. */
export const placement: Check = ({ metadata, spec, status }, { hosts }) => {
  const placesOf = (name: string | undefined): readonly string[] => {
    const host = hosts.find((one) => one.metadata.name === name);
    if (host === undefined) return [];
    const labels = Object.entries(host.metadata.labels).filter(([key]) => key === spec.placement.spreadLabel);
    const domains = Object.entries({ ...Object.fromEntries(labels), ...host.spec.failureDomains });
    return [`machine ${host.facts?.fingerprint ?? name}`, ...domains.map((pair) => pair.join('='))];
  };
  const voters = (status?.members ?? []).filter(
    ({ votes, replaces }) => votes === 1 && replaces === undefined,
  );
  return [...Map.groupBy(voters, ({ replicaSet }) => replicaSet).values()].flatMap((set) => {
    const places = set.map(({ hostName }) => placesOf(hostName));
    const count = (place: string): number => places.filter((own) => own.includes(place)).length;
    const crowded = places.flat().find((place) => count(place) > 1 && 2 * count(place) >= set.length);
    if (crowded === undefined) return [];
    const inside = set.filter((_, index) => places[index]?.includes(crowded)).map(({ name }) => name);
    const isDomain = crowded.includes('=');
    const avoid = isDomain
      ? ['--avoid-domain', crowded]
      : hosts.flatMap(({ metadata: { name } }) =>
          placesOf(name).includes(crowded) ? ['--avoid', name] : [],
        );
    const where = isDomain ? `failure domain ${crowded}` : 'one machine';
    return {
      message: `${inside.join(', ')} share ${where}, and losing it stops writes`,
      fix: 'add a host elsewhere if none is free, and move a member',
      command: belay(metadata.namespace, 'move', metadata.name, inside.at(-1) ?? '', ...avoid),
    };
  });
};

export const memory: Check = (database) =>
  (database.status?.warnings ?? [])
    .filter((message) => message.startsWith(MEMORY_PATH))
    .map((message) => {
      const size = /set it to (\w+)/.exec(message)?.[1];
      if (size === undefined)
        return { message, fix: 'correct the host or the size', command: describe(database) };
      const own = { resources: { memory: size } };
      const parts = database.spec.type === 'ShardedCluster' && { shard: own, configSrv: own, mongos: own };
      return change(database, message, { ...own, ...parts });
    });

export const tls: Check = (database) => {
  const { mode } = database.spec.security.tls;
  if (mode === 'requireTLS') return [];
  const inPods = kubernetesNamespaceOf(database) !== undefined;
  return [
    {
      message: `the TLS mode is ${mode}`,
      fix: `${inPods ? 'create the certificate Secrets, and ' : ''}prepare the clients for TLS; then change your file, or run`,
      command: patch(database, {
        security: { tls: { ...(inPods && { enabled: true }), mode: 'requireTLS' } },
      }),
    },
  ];
};

const BUILD_PROBLEMS: Readonly<Record<string, string>> = {
  DebugBuild: 'members run a debug build',
  CriticalAdvisory: 'its version has a critical advisory',
};

export const builds: Check = (database) =>
  (database.status?.remedies ?? []).flatMap(({ reason, description }) => {
    const message = BUILD_PROBLEMS[reason];
    const version = /such as (\S+)$/.exec(description)?.[1];
    return message === undefined
      ? []
      : { message, fix: description, command: version && patch(database, { version }) };
  });

export const storagePassword: Check = (database, installation) =>
  installation.placeholderStorages
    .filter(({ metadata }) => metadata.namespace === database.metadata.namespace)
    .map(({ metadata }) => metadata.name)
    .filter((name) => name === database.spec.backup?.storage || windowStorages(database.spec).includes(name))
    .map((name) => ({
      message: `the password of BackupStorage ${name} is a placeholder`,
      fix: 'its snapshots need that password, so continue on a new storage',
      command: withNewStorage(installation, database, (storage) => {
        const { storage: main, schedules = [] } = database.spec.backup ?? {};
        const moved = schedules.map((one) => (one.storage === name ? { ...one, storage } : one));
        return patch(database, { backup: { storage: main === name ? storage : main, schedules: moved } });
      }),
    }));

export const deletion: Check = (database) =>
  database.spec.deletionProtection
    ? []
    : [change(database, 'one command can delete it', { deletionProtection: true })];

function enableWindow(database: Database, installation: Installation): ProductionFinding {
  const { metadata, spec } = database;
  const usable = installation.storages
    .filter((one) => one.metadata.namespace === metadata.namespace && one.spec.encryption !== undefined)
    .filter((one) => !installation.placeholderStorages.includes(one))
    .map((one) => one.metadata.name);
  const existing = usable.find((name) => name === spec.backup?.storage) ?? usable[0];
  const recoveryWindow = spec.backup?.recoveryWindow ?? '14d';
  const use = (storage: string): string =>
    patch(database, { backup: { ...(spec.backup && { enabled: true }), storage, recoveryWindow } });
  return {
    message: 'its oplog is not saved',
    fix: 'set a recovery window, also in your file',
    command: existing === undefined ? withNewStorage(installation, database, use) : use(existing),
  };
}

export const recoveryPoint: Check = (database, installation) => {
  const {
    spec: { backup },
    status,
  } = database;
  const hasWindow = backup?.recoveryWindow !== undefined;
  if (!backup?.enabled || !(hasWindow || backup.pitr.enabled)) return [enableWindow(database, installation)];
  const ready = status?.conditions?.find(({ type }) => type === 'BackupReady');
  // The first snapshot has no range until more oplog has been saved.
  const latest = status?.backup?.restorable.at(-1)?.to ?? status?.backup?.lastSuccessful?.restoreTo;
  const isRecent = latest !== undefined && installation.now - Date.parse(latest) < MAX_RECOVERY_POINT_AGE;
  if (isRecent && ready?.status === 'True') return [];
  const remedy = status?.remedies?.find(({ source, losesData }) => source === 'BackupReady' && !losesData);
  const point = latest === undefined ? 'no time can be restored' : `the last restorable time is ${latest}`;
  return [
    {
      message: ready?.status === 'False' ? `${point}: ${ready.message}` : point,
      fix: remedy?.description ?? 'correct any cause, and take a backup',
      command: remedy?.command ?? backUpText(desiredFrom(database)) ?? describe(database),
    },
  ];
};

export const drill: Check = (database, { now }) => {
  const {
    metadata: { namespace, name },
    spec,
    status,
  } = database;
  if (!spec.backup?.enabled) return [{ message: 'it has no backups', fix: 'fix recovery-point first' }];
  const schedule = { backup: { drill: { cron: '0 4 * * sun' } } };
  const unscheduled = spec.backup.drill?.cron ? [] : [change(database, 'no drill is scheduled', schedule)];
  const { lastProven, lastFailed } = status?.drills ?? {};
  if (!lastFailed && lastProven && now - Date.parse(lastProven.at) < MAX_DRILL_AGE) return unscheduled;
  const inKubernetes = kubernetesNamespaceOf(database);
  return [
    ...unscheduled,
    {
      message: lastFailed
        ? `drill ${lastFailed.name} failed: ${lastFailed.message}`
        : `no drill has succeeded${lastProven ? ` since ${lastProven.at}` : ''}`,
      fix: 'run a drill',
      command: inKubernetes
        ? kubectlCreate(inKubernetes, name, 'RestoreDrill')
        : belay(namespace, 'backup', 'drill', name),
    },
  ];
};
