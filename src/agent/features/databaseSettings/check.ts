/** Reads the result of a restore back from a primary or a router. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, type MongoClient, MongoOperationTimeoutError } from 'mongodb';
import { DDL_COORDINATORS } from '../../../backup/oplog/breaks.ts';
import {
  clusterSettingsOf,
  describeValue,
  differingKeys,
  readClusterDocuments,
} from '../../../backup/settings/cluster.ts';
import { hasTtls } from '../../../backup/settings/contents.ts';
import { formatDuration, HOUR, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { codeOf, timeLimit } from '../../../driver/command.ts';
import type { ListedShard, RestoreCheck } from '../../../protocol/databaseSettings.ts';
import type { CommandOutcome, DatabaseCommand, MemberRole } from '../../../protocol/goalConfig.ts';
import { abortable } from '../../../system/clock.ts';
import { PolledWork, type WorkGroup } from '../../../system/work.ts';
import { type CommandContext, done } from '../../core/database/commandContext.ts';
import { dropClient, endpointOf, internalLogin, openClient } from '../../core/database/mongo.ts';
import { configDifferences } from './commands.ts';

type Command = Extract<DatabaseCommand, { kind: 'checkRestore' }>;

/** Below the time limit of a command. */
const REPLY_WITHIN: Millis = 10 * SECOND;
const WRITE_LIMIT: Millis = 20 * SECOND;
/** Members that have not joined will not acknowledge a write, so a longer wait would only delay the result. */
const SHORT_WRITE_LIMIT: Millis = 3 * SECOND;
/** MongoDB reports no progress of `checkMetadataConsistency`. */
const METADATA_LIMIT: Millis = HOUR;
const [COMMAND_NOT_FOUND, WRITE_CONCERN_FAILED, UNKNOWN_WRITE_CONCERN, UNSATISFIABLE] = [59, 64, 79, 100];
const RESUME_LIMIT: Millis = 10 * MINUTE;
/** The collections of `config` with the unfinished migrations and DDL commands, and the namespaces that these block. */
const UNFINISHED = [
  'migrationCoordinators',
  'migrationRecipients',
  DDL_COORDINATORS,
  'sharding_configsvr_coordinators',
  'collection_critical_sections',
];
/** Each shard's catalog has been compared with the source's, so the source had these inconsistencies too. */
const INHERITED = [
  'MissingShardKeyIndex',
  'CollectionOptionsMismatch',
  'InconsistentIndex',
  'HiddenShardKeyIndex',
];

const PASSED: RestoreCheck = { differences: [], warnings: [] };

async function checkWrite(client: MongoClient, role: MemberRole, command: Command): Promise<RestoreCheck> {
  const admin = client.db('admin');
  const own =
    role === 'replicaSet'
      ? (await admin.command({ getDefaultRWConcern: 1 }))['defaultWriteConcern']
      : undefined;
  const concern: Document = own ?? command.writeConcern ?? { w: 'majority' };
  const write = (writeConcern: Document): Promise<unknown> =>
    admin.command({ appendOplogNote: 1, data: { msg: 'Belay checks a restore' }, writeConcern });
  await write({ w: 'majority', wtimeout: WRITE_LIMIT });
  try {
    await write({ ...concern, wtimeout: command.incomplete ? SHORT_WRITE_LIMIT : WRITE_LIMIT });
    return PASSED;
  } catch (error) {
    const code = codeOf(error) ?? 0;
    const subject = `a write with the default write concern w: ${JSON.stringify(concern['w'])}`;
    // The previous data would need the same members, so a rollback would not help.
    if (code === WRITE_CONCERN_FAILED || (code === UNSATISFIABLE && command.incomplete))
      return { ...PASSED, warnings: [`${subject} is not acknowledged until more members have caught up`] };
    if (code !== UNKNOWN_WRITE_CONCERN && code !== UNSATISFIABLE) throw error;
    return { ...PASSED, differences: [`${subject} failed: ${(error as Error).message}`] };
  }
}

export async function checkMetadata(
  client: MongoClient,
  { namespaces, resumes }: Pick<Command, 'namespaces' | 'resumes'>,
): Promise<RestoreCheck> {
  const found: Document[] = [];
  const unfinished: string[] = [];
  const { signal } = timeLimit(METADATA_LIMIT);
  for (const namespace of namespaces.length === 0 ? ['admin.*'] : namespaces) {
    const [db, collection] = namespace.split(/\.(.*)/s);
    const command = {
      checkMetadataConsistency: collection === '*' ? 1 : collection,
      ...(resumes && { checkIndexes: true }),
      cursor: {},
    };
    try {
      found.push(...(await abortable(client.db(db).runCursorCommand(command).toArray(), signal)));
    } catch (error) {
      // After an error, the restore would repeat the check forever, with writes blocked.
      if (error instanceof MongoOperationTimeoutError) {
        unfinished.push(
          `the check of the sharding metadata did not finish within ${formatDuration(METADATA_LIMIT)}, so it may have missed inconsistencies; in mongosh on a router, run db.getSiblingDB("admin").checkMetadataConsistency(${resumes ? '{ checkIndexes: true }' : ''})`,
        );
        break;
      }
      // MongoDB 6.0 lacks the command, and a restored database may have no collections.
      if (![COMMAND_NOT_FOUND, 26].includes(codeOf(error) ?? 0)) throw error;
    }
  }
  const describe = (inherited: boolean): readonly string[] => {
    const names = found
      .filter(({ type }) => INHERITED.includes(type) === inherited)
      .map(({ type, details }) =>
        [type, details?.namespace ?? details?.ns ?? details?.nss].filter(Boolean).join(' of '),
      );
    return names.length === 0
      ? []
      : [`checkMetadataConsistency reports ${[...new Set(names)].slice(0, 5).join(', ')}`];
  };
  const remedy = found.some(({ type }) => type === 'InconsistentIndex')
    ? '; create or drop the index again through a router'
    : '';
  return {
    differences: describe(false),
    warnings: [...describe(true).map((text) => text + remedy), ...unfinished],
  };
}

/** `listed` is the reply of `listShards`, in which a host is `SET/HOST,HOST`. */
export function shardDifferences(
  wanted: readonly ListedShard[],
  listed: readonly { readonly _id: string; readonly host: string }[],
): readonly string[] {
  const missing = wanted.filter(({ name }) => !listed.some(({ _id }) => _id === name));
  const foreign = listed.filter(({ _id, host }) => {
    const [set, addresses = ''] = host.split('/');
    const own = wanted.find(({ name }) => name === _id)?.hosts.map((each) => each.toLowerCase()) ?? [];
    return set !== _id || addresses.split(',').some((address) => !own.includes(address.toLowerCase()));
  });
  return [
    ...missing.map(({ name }) => `the router does not list shard ${name}`),
    ...foreign.map(
      ({ _id, host }) => `the router lists shard ${_id} at ${host}, which is not this cluster's`,
    ),
  ];
}

/** Waits for the operations that the replica set has now. Later ones may be the application's. */
async function awaitResumed(client: MongoClient): Promise<readonly string[]> {
  const read = async (): Promise<readonly string[]> => {
    const ids: string[] = [];
    const options = { projection: { _id: 1 }, readConcern: { level: 'local' }, ...timeLimit() } as const;
    for (const name of UNFINISHED)
      for await (const { _id } of client.db('config').collection(name).find({}, options))
        ids.push(JSON.stringify([name, _id]));
    return ids;
  };
  const resumed = await read();
  for (const end = performance.now() + RESUME_LIMIT; performance.now() < end; await sleep(SECOND))
    if (!(await read()).some((id) => resumed.includes(id))) return [];
  return [
    `a migration or DDL command from the snapshot has not finished after ${formatDuration(RESUME_LIMIT)}; see db.currentOp()`,
  ];
}

async function check(client: MongoClient, role: MemberRole, command: Command): Promise<RestoreCheck> {
  const { config, cluster } = command;
  const differences: string[] = [];
  if (config !== undefined) {
    const reply = await client.db('admin').command({ replSetGetConfig: 1 }, timeLimit());
    differences.push(...configDifferences(config, reply['config']));
  }
  if (cluster !== undefined) {
    const actual = clusterSettingsOf(await readClusterDocuments(client));
    for (const key of differingKeys(cluster, actual))
      differences.push(`${key} is ${describeValue(actual[key])} instead of ${describeValue(cluster[key])}`);
  }
  if (command.shards !== undefined) {
    const reply = await client.db('admin').command({ listShards: 1 }, timeLimit());
    differences.push(...shardDifferences(command.shards, reply['shards']));
  }
  if (command.resumes && role !== 'router') differences.push(...(await awaitResumed(client)));
  const result = await (role === 'router'
    ? checkMetadata(client, command)
    : checkWrite(client, role, command));
  return {
    ...result,
    differences: [...differences, ...result.differences],
    ...(command.findsTtls && { hasTtls: await hasTtls(client) }),
  };
}

/** Runs the checks of a restore. The check of a large cluster's metadata outlasts a command, so a repeated command joins it. */
export class RestoreChecks {
  readonly #checks: PolledWork<RestoreCheck>;

  constructor(jobs: WorkGroup) {
    this.#checks = new PolledWork(jobs, 'restore check');
  }

  async poll({ config: member }: CommandContext, command: Command): Promise<CommandOutcome> {
    const result = await this.#checks.poll(command.requestId, REPLY_WITHIN, (signal) => {
      const client = openClient(endpointOf(member), command.as ?? internalLogin(member));
      const watchdog = setTimeout(() => dropClient(client), METADATA_LIMIT + MINUTE).unref();
      return abortable(check(client, member.role, command), signal).finally(() => {
        clearTimeout(watchdog);
        dropClient(client);
      });
    });
    return done(result ?? { ...PASSED, pending: true });
  }
}
