/** The settings that a database replicates in `config`, and the commands that set them. */

import { BSON, type Document, type MongoClient, type Timestamp } from 'mongodb';
import { SECOND } from '../../base/units.ts';
import { timeLimit } from '../../driver/command.ts';
import { type ClusterSettings, DEFAULT_CONCERNS } from '../../protocol/databaseSettings.ts';

export const CLUSTER_COLLECTIONS = ['settings', 'clusterParameters', 'shards'] as const;
export type ClusterDocuments = Readonly<Record<(typeof CLUSTER_COLLECTIONS)[number], readonly Document[]>>;

export const CONCERNS_ID = 'ReadWriteConcernDefaults';
/** The server derives these from the topology. */
const DERIVED_PARAMETERS = ['shardedClusterCardinalityForDirectConns', 'addOrRemoveShardInProgress'];
/** The fields with which `balancerStart` and `balancerStop` switch the balancer and the AutoMerger. */
const SWITCHES: Readonly<Record<string, readonly string[]>> = {
  balancer: ['mode', 'stopped'],
  automerge: ['enabled'],
};
const MAJORITY = { writeConcern: { w: 'majority', wtimeout: 10 * SECOND } };

export async function readClusterDocuments(
  client: MongoClient,
  atClusterTime?: Timestamp,
): Promise<ClusterDocuments> {
  const readConcern = atClusterTime ? { level: 'snapshot', atClusterTime } : { level: 'local' };
  const read = async (find: string): Promise<readonly Document[]> => {
    const reply = await client
      .db('config')
      .command(
        { find, batchSize: 100_000, singleBatch: true, readConcern },
        { promoteValues: false, readPreference: 'primaryPreferred', ...timeLimit() },
      );
    return reply['cursor'].firstBatch;
  };
  return {
    settings: await read('settings'),
    clusterParameters: await read('clusterParameters'),
    shards: await read('shards'),
  };
}

const without = (document: Document, fields: readonly string[]): Document =>
  Object.fromEntries(Object.entries(document).filter(([name]) => name !== '_id' && !fields.includes(name)));

const exact = (value: unknown): string => BSON.EJSON.stringify(value, { relaxed: false });

type Item = readonly [key: string, value: string];

function settingItems(document: Document): readonly Item[] {
  const id = String(document['_id']);
  if (id === CONCERNS_ID)
    return DEFAULT_CONCERNS.flatMap((key): Item[] =>
      document[key] ? [[key, BSON.EJSON.stringify(document[key])]] : [],
    );
  const fields = without(document, SWITCHES[id] ?? []);
  return Object.keys(fields).length === 0 ? [] : [[`sharding.${id}`, exact(fields)]];
}

function parameterItems(document: Document): readonly Item[] {
  const id = String(document['_id']);
  // The representative query is left out, because it has the application's values.
  if (id === 'querySettings')
    return ((document['settingsArray'] ?? []) as readonly Document[]).map(({ queryShapeHash, settings }) => [
      `querySettings.${typeof queryShapeHash === 'string' ? queryShapeHash : queryShapeHash.toString('hex').toUpperCase()}`,
      exact(settings),
    ]);
  if (DERIVED_PARAMETERS.includes(id)) return [];
  return [[`clusterParameter.${id}`, exact(without(document, ['clusterParameterTime']))]];
}

export const clusterSettingsOf = ({
  settings,
  clusterParameters,
  shards,
}: ClusterDocuments): ClusterSettings =>
  Object.fromEntries([
    ...settings.flatMap(settingItems),
    ...clusterParameters.flatMap(parameterItems),
    ...shards.flatMap(({ _id, tags = [] }): Item[] =>
      tags.length > 0 ? [[`zones.${_id}`, exact(tags.toSorted())]] : [],
    ),
  ]);

/** Equal for values that differ only in their numeric types and in the order of their fields. */
export const normalised = (value: unknown): string =>
  JSON.stringify(BSON.EJSON.serialize({ value }, { relaxed: true })['value'] ?? null, (_, each: unknown) =>
    typeof each === 'object' && each !== null && !Array.isArray(each)
      ? Object.fromEntries(Object.entries(each).sort(([a], [b]) => (a < b ? -1 : 1)))
      : each,
  );

export const describeValue = (text: string | undefined): string =>
  text === undefined ? 'not set' : normalised(BSON.EJSON.parse(text));

export const differingKeys = (wanted: ClusterSettings, actual: ClusterSettings): readonly string[] =>
  Object.keys({ ...wanted, ...actual }).filter(
    (key) => describeValue(wanted[key]) !== describeValue(actual[key]),
  );

/** Whether the setting can be removed again. The default write concern cannot. */
export const isRemovable = (key: string): boolean => /^(zones|sharding)\./.test(key);

/** Changes one setting from `before` to `after`. */
export async function setClusterSetting(
  client: MongoClient,
  key: string,
  before: string | undefined,
  after: string | undefined,
): Promise<void> {
  const [kind = '', name = ''] = key.split(/\.(.*)/s);
  const empty = kind === 'zones' ? '[]' : '{}';
  const [old, value] = [before, after].map((text) => BSON.EJSON.parse(text ?? empty, { relaxed: false }));
  const run = (command: Document): Promise<unknown> => client.db('admin').command(command);
  if (kind === 'clusterParameter') await run({ setClusterParameter: { [name]: value } });
  else if (kind === 'querySettings') await run({ setQuerySettings: name, settings: value });
  else if (kind === 'zones') {
    for (const zone of value) await run({ addShardToZone: name, zone });
    for (const zone of old) if (!value.includes(zone)) await run({ removeShardFromZone: name, zone });
  } else if (kind === 'sharding') {
    const removed = Object.keys(old).filter((field) => !(field in value));
    const update = { $set: value, $unset: Object.fromEntries(removed.map((field) => [field, '' as const])) };
    await client
      .db('config')
      .collection<{ _id: string }>('settings')
      .updateOne({ _id: name }, update, { upsert: true, writeConcern: { w: 'majority' } });
  } else await run({ setDefaultRWConcern: 1, [key]: value, ...MAJORITY });
}
