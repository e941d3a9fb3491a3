/** Lists and kills the operations that run on one member. */
import { createHash } from 'node:crypto';
import { BSON, type Document, type MongoClient } from 'mongodb';
import { BelayError } from '../../base/error.ts';
import { listAt, mapAt, textAt } from '../../model/paths.ts';
import type { CurrentOp } from '../../protocol/queries.ts';
import { MAX_CURRENT_OPS } from '../../protocol/queryStatistics.ts';
import { OBSERVE_TIMEOUT } from '../../system/clock.ts';
import { shapeOf } from './queryShape.ts';
import { INTERNAL_NAMESPACE, OWN_APP, planOf } from './slowEntries.ts';

const MEMBER_USER = '__system@local';
const PBM_USER = 'backup@admin';
const READ_OR_WRITE = /^(find|aggregate|count|distinct|findAndModify|insert|(update|delete)( batch)?)$/;
/** Commands between members run in the name of the user who caused them. */
const INTERNAL_COMMAND = /^(_|replSet|hello$|ismaster$|(prepare|coordinateCommit)Transaction$)/i;
/** On top of the limit, for the internal operations that sort before those of applications. */
const INTERNAL_ALLOWANCE = 300;

/** `process` identifies the server process, because operation ids repeat after a restart. */
export function currentOpOf(op: Document, process: string): CurrentOp {
  const logins = listAt(op, 'effectiveUsers').map((user) => `${textAt(user, 'user')}@${textAt(user, 'db')}`);
  const appName = textAt(op, 'appName') ?? '';
  const origin = mapAt(op, 'cursor', 'originatingCommand');
  // As the log has it, so that shapes are the same in both.
  const command = BSON.EJSON.serialize(Object.keys(origin).length > 0 ? origin : mapAt(op, 'command'));
  const { namespace, operation, shape } = shapeOf(textAt(op, 'ns') ?? '', op['op'], command);
  const check = createHash('sha256').update(`${process} ${op['connectionId']}`).digest('hex').slice(0, 6);
  const isThread = op['connectionId'] === undefined;
  const routedFor = textAt(op, 'clientMetadata', 'mongos', 'client');
  // A shard may report a router's login in place of the application's.
  const isRouted =
    routedFor !== undefined && READ_OR_WRITE.test(operation) && !INTERNAL_NAMESPACE.test(namespace);
  const users = logins.filter((user) => !isRouted || user !== MEMBER_USER);
  return {
    id: `${op['opid']}:${check}`,
    runningMillis: Math.round(Number(op['microsecs_running'] ?? 0) / 1000),
    namespace,
    operation: isThread ? (textAt(op, 'desc') ?? operation) : operation,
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
      users.includes(PBM_USER) ||
      OWN_APP.test(appName) ||
      INTERNAL_COMMAND.test(operation),
  };
}

/** Commands can be large, so each is reduced as it arrives. */
const find = (client: MongoClient, process: string, ...stages: readonly Document[]): Promise<CurrentOp[]> =>
  client
    .db('admin')
    .aggregate([{ $currentOp: { allUsers: true, localOps: true, truncateOps: false } }, ...stages], {
      maxTimeMS: OBSERVE_TIMEOUT,
      // Regular expressions of other languages may be invalid in JavaScript.
      bsonRegExp: true,
    })
    .map((op) => currentOpOf(op, process))
    .toArray();

/** The longest ones. */
export async function readCurrentOps(
  client: MongoClient,
  process: string,
  internal: boolean,
): Promise<readonly CurrentOp[]> {
  // Every connected driver keeps a `hello` open, without logging in.
  const wanted = internal ? {} : { 'effectiveUsers.0': { $exists: true } };
  const found = await find(
    client,
    process,
    { $match: { opid: { $exists: true }, ...wanted } },
    // Documents being written can be large, and are not part of a shape.
    { $unset: ['command.documents', 'command.u', 'command.updates.u', 'lockStats', 'locks'] },
    { $sort: { microsecs_running: -1 } },
    { $limit: MAX_CURRENT_OPS + INTERNAL_ALLOWANCE },
  );
  return found.filter((op) => internal || !op.internal).slice(0, MAX_CURRENT_OPS);
}

export async function killCurrentOp(client: MongoClient, process: string, id: string): Promise<CurrentOp> {
  const opid = Number.parseInt(id, 10);
  const op = (await find(client, process, { $match: { opid } })).find((found) => found.id === id);
  if (op === undefined)
    throw new BelayError('NotFound', 'the operation is no longer running', { retry: 'never' });
  if (op.internal)
    throw new BelayError(
      'Refused',
      `${op.operation} belongs to the server, replication, a backup or Belay, and cannot be killed`,
      { retry: 'never' },
    );
  await client.db('admin').command({ killOp: 1, op: opid });
  return { ...op, killPending: true };
}
