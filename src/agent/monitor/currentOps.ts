/** Lists and kills the operations that run on one member. */
import { createHash } from 'node:crypto';
import { BSON, type Document, type MongoClient } from 'mongodb';
import { BelayError } from '../../base/error.ts';
import { MAX_CURRENT_OPS } from '../../channel/queries.ts';
import { listAt, mapAt, textAt } from '../../model/paths.ts';
import type { CurrentOp } from '../../protocol/queries.ts';
import { OBSERVE_TIMEOUT } from '../limits.ts';
import { shapeOf } from './queryShape.ts';
import { OWN_APP, planOf } from './slowEntries.ts';

/** Members, and PBM. */
const INTERNAL_USERS = ['__system@local', 'backup@admin'];
/** Commands between members run in the name of the user who caused them. */
const INTERNAL_COMMAND = /^(_|replSet|hello$|ismaster$|(prepare|coordinateCommit)Transaction$)/i;
/** On top of the limit, for the internal operations that sort before those of applications. */
const INTERNAL_ALLOWANCE = 300;

/** `process` identifies the server process, because operation ids repeat after a restart. */
export function currentOpOf(op: Document, process: string): CurrentOp {
  const users = listAt(op, 'effectiveUsers').map((user) => `${textAt(user, 'user')}@${textAt(user, 'db')}`);
  const appName = textAt(op, 'appName') ?? '';
  const origin = mapAt(op, 'cursor', 'originatingCommand');
  // As the log has it, so that shapes are the same in both.
  const command = BSON.EJSON.serialize(Object.keys(origin).length > 0 ? origin : mapAt(op, 'command'));
  const { namespace, operation, shape } = shapeOf(textAt(op, 'ns') ?? '', op['op'], command);
  const check = createHash('sha256').update(`${process} ${op['connectionId']}`).digest('hex').slice(0, 6);
  const isThread = op['connectionId'] === undefined;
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
    client: textAt(op, 'clientMetadata', 'mongos', 'client') ?? textAt(op, 'client') ?? '',
    appName,
    internal:
      isThread ||
      users.length === 0 ||
      users.some((user) => INTERNAL_USERS.includes(user)) ||
      OWN_APP.test(appName) ||
      INTERNAL_COMMAND.test(operation),
  };
}

const find = (client: MongoClient, ...stages: readonly Document[]): Promise<Document[]> =>
  client
    .db('admin')
    .aggregate([{ $currentOp: { allUsers: true, localOps: true, truncateOps: false } }, ...stages], {
      maxTimeMS: OBSERVE_TIMEOUT,
      // Regular expressions of other languages may be invalid in JavaScript.
      bsonRegExp: true,
    })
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
    { $match: { opid: { $exists: true }, ...wanted } },
    // Documents being written can be large, and are not part of a shape.
    { $unset: ['command.documents', 'command.u', 'command.updates.u', 'lockStats', 'locks'] },
    { $sort: { microsecs_running: -1 } },
    { $limit: MAX_CURRENT_OPS + INTERNAL_ALLOWANCE },
  );
  return found
    .map((op) => currentOpOf(op, process))
    .filter((op) => internal || !op.internal)
    .slice(0, MAX_CURRENT_OPS);
}

export async function killCurrentOp(client: MongoClient, process: string, id: string): Promise<CurrentOp> {
  const opid = Number.parseInt(id, 10);
  const op = (await find(client, { $match: { opid } }))
    .map((found) => currentOpOf(found, process))
    .find((found) => found.id === id);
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
