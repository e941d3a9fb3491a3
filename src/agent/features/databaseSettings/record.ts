/** Reads the record of a database's settings, which every backup stores, and compares restored data with it. */

import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { BSON, type MongoClient, Timestamp } from 'mongodb';
import { z } from 'zod';
import {
  type ClusterDocuments,
  clusterSettingsOf,
  readClusterDocuments,
} from '../../../backup/settings/cluster.ts';
import { readCollations } from '../../../backup/settings/collations.ts';
import { changedSince, contentDifferences, readContents } from '../../../backup/settings/contents.ts';
import { ask, readOptions, recordedValue } from '../../../backup/settings/options.ts';
import { codeOf } from '../../../driver/command.ts';
import {
  databaseSettingsSchema,
  LISTED_NAMES,
  type ReplicaSetSettings,
} from '../../../model/kinds/databaseSettings.ts';
import { SYSTEM_ROLES } from '../../../model/kinds/roleRules.ts';
import { SYSTEM_USERNAMES } from '../../../model/kinds/user.ts';
import { mergeUses } from '../../../model/mongodb/collation.ts';
import { managedKey } from '../../../model/mongodb/managedKeys.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import type { ReplSetConfig } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { PRIVATE } from '../../../system/files.ts';
import { refusal } from '../../core/database/mongo.ts';

const contentsSchema = z.object({
  /** The oplog timestamp, as a decimal number, at which the digests were true. */
  at: z.string().regex(/^\d+$/),
  series: z.string(),
  digests: z.record(z.string(), z.string()),
  /** The items that changed between `at` and the reading. */
  changed: z.array(z.string()),
});

export const recordSchema = z.object({
  settings: databaseSettingsSchema,
  /** The `ClusterDocuments` behind `settings.cluster`, in Extended JSON. */
  documents: z.string(),
  /** By replica set. Absent if the oplog no longer had the time of the backup. */
  contents: z.record(z.string(), contentsSchema),
});

export type SettingsRecord = z.output<typeof recordSchema>;

export interface RecordSource {
  /** The replica set, or the config servers and then the shards. */
  readonly replicaSets: readonly string[];
  readonly withMember: <T>(replicaSet: string, work: (client: MongoClient) => Promise<T>) => Promise<T>;
  readonly systemUserPrefix: string;
  /** Leaves the member that is read out of the list of members. */
  readonly withoutMember?: boolean;
  /** An earlier time that the record should describe. Absent: the present. */
  readonly at?: Timestamp;
}

export const systemUserPrefixOf = (config: MemberGoalConfig | null): string =>
  config?.monitor.user.replace(/clusterMonitor$/, '') ?? '';

/**
 * The settings that a backup does not record. They follow from the host, the member's memory or a
 * restore, or only affect the log and the profiler.
 */
const NOT_RECORDED =
  /cacheSize|ShutdownTimeoutMillis|defaultStartupFCV|^systemLog\.|^operationProfiling\.|logLevel|logComponentVerbosity/i;

async function recordedOptions(client: MongoClient): Promise<ReplicaSetSettings['options']> {
  return Object.fromEntries(
    [...(await readOptions(client)).options]
      .filter(([name]) => managedKey(name) === undefined && !NOT_RECORDED.test(name))
      .map(([name, value]) => [name, recordedValue(name, value)]),
  );
}

async function readReplicaSet(client: MongoClient, withoutMember: boolean): Promise<ReplicaSetSettings> {
  const omitted = withoutMember && (await ask(client, { hello: 1 }))['me'];
  const config: ReplSetConfig = (await ask(client, { replSetGetConfig: 1 }))['config'];
  const { replicaSetId: _, ...settings } = config.settings ?? {};
  return {
    name: config._id,
    settings,
    writeConcernMajorityJournalDefault: config['writeConcernMajorityJournalDefault'] !== false,
    members: config.members
      .filter(({ host, arbiterOnly }) => !arbiterOnly && host !== omitted)
      .map(({ votes, priority, hidden = false, secondaryDelaySecs = 0, tags = {} }) => ({
        votes,
        priority,
        hidden,
        secondaryDelaySecs,
        tags,
      })),
    options: await recordedOptions(client),
  };
}

const readSeries = async (client: MongoClient): Promise<string> =>
  seriesOf((await ask(client, { buildInfo: 1 }))['version']) ?? '';

/** The server keeps its history for five minutes. */
const documentsAt = (client: MongoClient, at?: Timestamp): Promise<ClusterDocuments> =>
  readClusterDocuments(client, at).catch((error: unknown) =>
    at === undefined || codeOf(error) === null ? Promise.reject(error) : readClusterDocuments(client),
  );

export async function readRecord({
  replicaSets,
  withMember,
  systemUserPrefix,
  withoutMember = false,
  at,
}: RecordSource): Promise<SettingsRecord> {
  const documents = await withMember(replicaSets[0] ?? '', (client) => documentsAt(client, at));
  const sets = [];
  for (const name of replicaSets)
    sets.push(
      await withMember(name, async (client) => {
        const since: Timestamp = at ?? (await ask(client, { hello: 1 }))['lastWrite'].opTime.ts;
        const contents = await readContents(client);
        const changed = await changedSince(client, since);
        return {
          ...contents,
          since,
          changed,
          series: await readSeries(client),
          // The backup restores without this.
          collation: await readCollations(client).catch(() => null),
          own: await readReplicaSet(client, withoutMember),
        };
      }),
    );
  const system = SYSTEM_USERNAMES.map((user) => `admin.${systemUserPrefix}${user}`);
  const users = (sets[0]?.users ?? []).filter((user) => !system.includes(user)).sort();
  const roles = sets[0]?.roles ?? [];
  const reply = await withMember(replicaSets[0] ?? '', (client) =>
    ask(client, { getParameter: 1, authenticationMechanisms: 1 }),
  );
  const hasExternalUsers = users.some((user) => user.startsWith('$external.'));
  const authenticationMechanisms = (reply['authenticationMechanisms'] as readonly string[]).filter(
    (name) => name === 'SCRAM-SHA-1' || (name !== 'SCRAM-SHA-256' && hasExternalUsers),
  );
  const ttlCollections = [...new Set(sets.flatMap((set) => set.ttlCollections))].sort();
  const collations = sets.flatMap(({ collation }) => collation ?? []);
  return recordSchema.parse({
    settings: {
      replicaSets: sets.map(({ own }) => own),
      cluster: clusterSettingsOf(documents),
      authenticationMechanisms,
      systemUserPrefix,
      users: users.slice(0, LISTED_NAMES),
      userCount: users.length,
      ...(systemUserPrefix !== '' && {
        systemNamedRoles: SYSTEM_ROLES.filter((role) => roles.includes(role)),
      }),
      ttlCollections: ttlCollections.slice(0, LISTED_NAMES),
      ttlCollectionCount: ttlCollections.length,
      ...(collations.length > 0 && { collation: collations.reduce(mergeUses) }),
    },
    documents: BSON.EJSON.stringify(documents, { relaxed: false }),
    contents: Object.fromEntries(
      sets.flatMap(({ own, since, series, digests, changed }) =>
        changed === null
          ? []
          : [[own.name, { at: String(since.toBigInt()), series, digests, changed: [...changed] }]],
      ),
    ),
  });
}

/** For `readRecord`. A backup without a record is better than none, as when an invalid view keeps the server from listing collections. */
export const unlessRefused = (error: unknown): Promise<null> | null =>
  codeOf(error) !== null && refusal(error).class === 'permanent' ? null : Promise.reject(error);

export const recordedAt = ({ at }: SettingsRecord['contents'][string]): Timestamp =>
  new Timestamp(BigInt(at));

/** Describes the first differences between a replica set and its record; null if there are none. */
export async function compareWithRecord(
  client: MongoClient,
  { digests, changed, series }: SettingsRecord['contents'][string],
  replayed: ReadonlySet<string>,
  includes: (key: string) => boolean = () => true,
): Promise<string | null> {
  const differences = contentDifferences(digests, (await readContents(client)).digests, {
    changed: new Set([...changed, ...replayed]),
    includes,
    sameSeries: (await readSeries(client)) === series,
  });
  const more = differences.length > 3 ? `, and ${differences.length - 3} more differences` : '';
  return differences.length === 0 ? null : `${differences.slice(0, 3).join('; ')}${more}`;
}

/** A snapshot has its record in the data directory, so restic encrypts it and deletes it with the snapshot. */
const fileIn = (dataPath: string): string => join(dataPath, 'belay-settings.json');

export const writeRecordFile = (dataPath: string, record: SettingsRecord): Promise<void> =>
  writeFile(fileIn(dataPath), JSON.stringify(record), { mode: PRIVATE });

export const removeRecordFile = (dataPath: string): Promise<void> => rm(fileIn(dataPath), { force: true });

async function contentsIn(dataPath: string): Promise<SettingsRecord['contents'][string] | undefined> {
  const text = await readFile(fileIn(dataPath), 'utf8').catch(() => null);
  return text === null ? undefined : Object.values(recordSchema.parse(JSON.parse(text)).contents)[0];
}

/** The oplog timestamp from which `compareSnapshot` needs the oplog; undefined if the snapshot has no record. */
export async function recordTimestampIn(dataPath: string): Promise<bigint | undefined> {
  const contents = await contentsIn(dataPath).catch(() => undefined);
  return contents && BigInt(contents.at);
}

/** Compares recovered data, which still has its oplog, with the record. Null if they agree, or if the snapshot has no record. */
export async function compareSnapshot(client: MongoClient, dataPath: string): Promise<string | null> {
  const contents = await contentsIn(dataPath);
  // An older agent leaves the file in the data that it restores, so the record can be older than the oplog.
  const replayed = contents && (await changedSince(client, recordedAt(contents)));
  return contents && replayed ? compareWithRecord(client, contents, replayed) : null;
}
