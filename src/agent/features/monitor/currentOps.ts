/** Lists and kills the operations that run on one member. */
import { hash } from 'node:crypto';
import { type AggregationCursor, BSON, type Document, type MongoClient } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { pause } from '../../../base/clock.ts';
import { BelayError } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { listAt, mapAt, textAt } from '../../../model/schema/paths.ts';
import type { CurrentOp } from '../../../protocol/queries.ts';
import { MAX_CURRENT_OPS } from '../../../protocol/queryStatistics.ts';
import { OBSERVE_TIMEOUT } from '../../../system/clock.ts';
import { shapeOf } from './queryShape.ts';
import { INTERNAL_NAMESPACE, OWN_APP, planOf } from './slowEntries.ts';

const MEMBER_USER = '__system@local';
const BACKUP_USER = 'backup@admin';
const READ_OR_WRITE = /^(find|aggregate|count|distinct|findAndModify|insert|(update|delete)( batch)?)$/;
/** Commands between members run in the name of the user who caused them. */
const INTERNAL_COMMAND = /^(_|replSet|hello$|ismaster$|(prepare|coordinateCommit)Transaction$)/i;
/** On top of the limit, for the internal operations that sort before those of applications. */
const INTERNAL_ALLOWANCE = 300;
/** In place of the operation id, which an idle transaction lacks. */
const TRANSACTION = 'txn';
const IN_TRANSACTION = { 'transaction.parameters.autocommit': false };
/** Spares the agent the usual internal operations. Every connected driver keeps a `hello` open, without logging in. */
const OF_APPLICATIONS = {
  'effectiveUsers.0': { $exists: true },
  appName: { $ne: 'belay-agent' },
  $nor: [{ ns: 'local.oplog.rs', 'effectiveUsers.user': '__system' }],
};
/** The message of the thread that builds indexes. The server repeats the phase, and appends the counts. */
const INDEX_BUILD = /^Index Build: (.+?)(?: Index Build:|:|$)/;
const END_POLL: Millis = 100;

export interface Server {
  readonly client: MongoClient;
  /** Identifies the server process, because operation ids repeat after a restart. */
  readonly process: string;
  readonly isRouter: boolean;
}

const loginsOf = (users: readonly unknown[]): string[] =>
  users.map((user) => `${textAt(user, 'user')}@${textAt(user, 'db')}`);
const millisOf = (micros: unknown): Millis => Math.round(Number(micros ?? 0) / 1000);

/** The client's `createIndexes` only waits. A thread of each member builds the indexes, and has the progress. */
function indexBuildOf({ msg, progress }: Document): CurrentOp['indexBuild'] {
  const [, phase] = INDEX_BUILD.exec(String(msg)) ?? [];
  if (phase === undefined) return undefined;
  const percent = Math.min(100, Math.floor((100 * Number(progress?.done)) / Number(progress?.total)));
  return { phase, ...(percent >= 0 && { percent }) };
}

export function currentOpOf(op: Document, process: string): CurrentOp {
  const logins = loginsOf(listAt(op, 'effectiveUsers'));
  const appName = textAt(op, 'appName') ?? '';
  const origin = mapAt(op, 'cursor', 'originatingCommand');
  // Serializes the command as the log does, so that an operation has the same shape in both.
  const command = BSON.EJSON.serialize(Object.keys(origin).length > 0 ? origin : mapAt(op, 'command'));
  const { namespace, operation, shape } = shapeOf(textAt(op, 'ns') ?? '', op['op'], command);
  const check = hash('sha256', `${process} ${op['connectionId']}`).slice(0, 6);
  const isThread = op['connectionId'] === undefined;
  const indexBuild = indexBuildOf(op);
  const routedFor = textAt(op, 'clientMetadata', 'mongos', 'client');
  // A shard may report a router's login in place of the application's.
  const isRouted =
    routedFor !== undefined && READ_OR_WRITE.test(operation) && !INTERNAL_NAMESPACE.test(namespace);
  const users = logins.filter((user) => !isRouted || user !== MEMBER_USER);
  return {
    id: `${op['opid']}:${check}`,
    runningMillis: millisOf(op['microsecs_running']),
    namespace,
    operation: indexBuild ? 'index build' : isThread ? (textAt(op, 'desc') ?? operation) : operation,
    shape,
    plan: planOf(op),
    waitingForLock: op['waitingForLock'] === true,
    killPending: op['killPending'] === true,
    user: users.join(', '),
    client: routedFor ?? textAt(op, 'client') ?? '',
    appName,
    internal:
      isThread ||
      logins.length === 0 ||
      users.includes(MEMBER_USER) ||
      users.includes(BACKUP_USER) ||
      OWN_APP.test(appName) ||
      INTERNAL_COMMAND.test(operation),
    ...(indexBuild && { indexBuild }),
    ...(op['transaction']?.parameters?.autocommit === false && {
      transaction: { openMillis: millisOf(op['transaction'].timeOpenMicros), idle: false },
    }),
  };
}

/** An open transaction holds its locks between statements. The server then reports no operation, user or namespace. */
function idleTransactionOf(op: Document, process: string, users: ReadonlyMap<string, string>): CurrentOp {
  const user = users.get(String(op['lsid']?.uid?.toString('hex'))) ?? '';
  const appName = textAt(op, 'appName') ?? '';
  const routedFor = textAt(op, 'clientMetadata', 'mongos', 'client');
  const client = routedFor ?? textAt(op, 'client') ?? '';
  const { parameters, timeOpenMicros, timePreparedMicros } = op['transaction'] ?? {};
  const session = `${op['lsid']?.id?.toString('hex')} ${op['lsid']?.uid?.toString('hex')}`;
  return {
    id: `${TRANSACTION}:${hash('sha256', `${process} ${session} ${parameters?.txnNumber}`).slice(0, 10)}`,
    runningMillis: millisOf(timeOpenMicros),
    namespace: '',
    operation: 'transaction',
    shape: '',
    plan: '',
    waitingForLock: false,
    killPending: false,
    user,
    client,
    appName,
    // Only its coordinator can end a prepared transaction.
    internal:
      client === '' ||
      timePreparedMicros !== undefined ||
      [MEMBER_USER, BACKUP_USER].includes(user) ||
      OWN_APP.test(appName),
    transaction: { openMillis: millisOf(timeOpenMicros), idle: true },
  };
}

/** A router keeps reporting a transaction that its shards have ended, and holds no locks for it. */
const currentOps = ({ client, isRouter }: Server, ...stages: readonly Document[]): AggregationCursor =>
  client.db('admin').aggregate(
    [
      { $currentOp: { allUsers: true, localOps: true, truncateOps: false, idleSessions: !isRouter } },
      ...stages,
    ],
    // Regular expressions of other languages may be invalid in JavaScript.
    { maxTimeMS: OBSERVE_TIMEOUT, bsonRegExp: true },
  );

/**
 * By the hash that identifies a user in a session id. The server empties its list of sessions every five minutes, and
 * a transaction outlives its connection, so each list may lack the user.
 */
async function sessionUsers(
  client: MongoClient,
  ops: readonly Document[],
): Promise<ReadonlyMap<string, string>> {
  if (ops.length === 0) return new Map();
  const distinct = (source: Document, field: string): Promise<Document[]> =>
    client
      .db('admin')
      .aggregate([source, { $group: { _id: field } }], { maxTimeMS: OBSERVE_TIMEOUT })
      .toArray();
  const sessions = await distinct({ $listLocalSessions: { allUsers: true } }, '$user');
  const connections = await distinct(
    { $currentOp: { allUsers: true, idleConnections: true } },
    '$effectiveUsers',
  );
  const names = [
    ...sessions.map(({ _id }) => String(_id?.name ?? _id)),
    ...connections.flatMap(({ _id }) => loginsOf(_id ?? [])),
  ];
  return new Map(names.map((name) => [hash('sha256', name), name]));
}

/** The longest ones. */
export async function readCurrentOps(server: Server, internal: boolean): Promise<readonly CurrentOp[]> {
  const wanted = internal ? {} : OF_APPLICATIONS;
  const found: CurrentOp[] = [];
  const idle: Document[] = [];
  // Commands can be large, so each is reduced as it arrives.
  for await (const op of currentOps(
    server,
    {
      $match: {
        $or: [
          { opid: { $exists: true }, ...wanted },
          { opid: { $exists: true }, msg: INDEX_BUILD },
          { type: 'idleSession', ...IN_TRANSACTION },
        ],
      },
    },
    // Documents being written can be large, and are not part of a shape.
    { $unset: ['command.documents', 'command.u', 'command.updates.u', 'lockStats', 'locks'] },
    { $sort: { 'transaction.timeOpenMicros': -1, microsecs_running: -1 } },
    { $limit: MAX_CURRENT_OPS + INTERNAL_ALLOWANCE },
  ))
    if (op['type'] === 'idleSession') idle.push(op);
    else found.push(currentOpOf(op, server.process));
  const users = await sessionUsers(server.client, idle);
  return [...idle.map((op) => idleTransactionOf(op, server.process, users)), ...found]
    .filter((op) => internal || !op.internal || op.indexBuild !== undefined)
    .sort((a, b) => b.runningMillis - a.runningMillis)
    .slice(0, MAX_CURRENT_OPS);
}

interface Target {
  readonly op: CurrentOp;
  readonly kill: Document;
}

async function findOperation(server: Server, id: string): Promise<Target | undefined> {
  const opid = Number.parseInt(id, 10);
  const found = await currentOps(server, { $match: { opid } }).toArray();
  const op = found.map((each) => currentOpOf(each, server.process)).find((each) => each.id === id);
  return op && { op, kill: { killOp: 1, op: opid } };
}

/** Finds an open transaction by its id, even if it has begun another statement since it was listed. */
async function findTransaction(server: Server, id: string): Promise<Target | undefined> {
  const open = await currentOps(server, { $match: IN_TRANSACTION }, { $unset: 'command' }).toArray();
  const op = open.find((each) => idleTransactionOf(each, server.process, new Map()).id === id);
  if (op === undefined) return undefined;
  return {
    op: idleTransactionOf(op, server.process, await sessionUsers(server.client, [op])),
    kill: { killAllSessionsByPattern: [{ lsid: { id: op['lsid'].id, uid: op['lsid'].uid } }] },
  };
}

/** Waits until `deadline` for the operation to end. */
export async function killCurrentOp(
  server: Server,
  id: string,
  clock: Clock,
  deadline: Millis,
): Promise<CurrentOp> {
  const find = id.startsWith(TRANSACTION) ? findTransaction : findOperation;
  const target = await find(server, id);
  if (target === undefined)
    throw new BelayError('NotFound', 'the operation is no longer running', { retry: 'never' });
  const { op, kill } = target;
  if (op.internal)
    throw new BelayError(
      'Refused',
      op.transaction?.idle
        ? 'the transaction is being committed, or belongs to the server, and cannot be killed'
        : `${op.operation} belongs to the server, replication, a backup or Belay, and cannot be killed`,
      { retry: 'never' },
    );
  await server.client.db('admin').command(kill);
  for (;;) {
    const ended = (await find(server, id)) === undefined;
    if (ended || clock.now() >= deadline) return { ...op, killPending: true, ended };
    await pause(clock, END_POLL);
  }
}
