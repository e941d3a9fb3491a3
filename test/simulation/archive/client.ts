/** The part of the driver that an archiver uses, on a simulated server. */
import {
  type Document,
  Long,
  MongoNetworkError,
  MongoOperationTimeoutError,
  MongoServerError,
  Timestamp,
} from 'mongodb';
import { SECOND } from '../../../src/base/units.ts';
import type { Entry, Server } from './replicaSet.ts';
import { request, until, world } from './world.ts';

const refusal = (code: number) => new MongoServerError({ code, message: `error ${code}` });
const closed = () => new MongoNetworkError('connection closed');
const timedOut = () => new MongoOperationTimeoutError('timed out');
/** InternalError, MaxTimeMSExpired, PrimarySteppedDown, Interrupted and InterruptedDueToReplStateChange. */
const ERRORS = [closed, closed, timedOut, ...[1, 50, 189, 11_601, 11_602].map((code) => () => refusal(code))];
const [NOT_PRIMARY, NOT_SECONDARY, EXCEEDED_TIME_LIMIT] = [10_107, 95, 262];
const NO_ENTRY = { ts: new Timestamp(0n), t: Long.NEG_ONE };

function find(
  { oplog, overwritten }: Server,
  { ts = {}, t, op, 'o.archive': archive }: Document,
  end = oplog.length,
): Entry[] {
  const bounds = ts instanceof Timestamp ? { $gte: ts, $lte: ts } : ts;
  const first = bounds.$gte?.toBigInt() ?? (bounds.$gt?.toBigInt() ?? 0n) + 1n;
  const last = bounds.$lte?.toBigInt() ?? (bounds.$lt?.toBigInt() ?? 2n ** 64n) - 1n;
  const start = Math.max(overwritten, oplog.findLastIndex((entry) => entry.ts < first) + 1);
  return oplog
    .slice(start, end)
    .filter(
      ({ ts, term, document }) =>
        ts <= last &&
        (!(t instanceof Long) || t.toNumber() === term) &&
        (op === undefined || (op === 'n') === (document['op'] === 'n')) &&
        (archive === undefined || document['o'].archive === archive),
    );
}

/** A BSON document with these elements. */
function documentOf(parts: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.concat([Buffer.from('size'), ...parts, Buffer.from('\0')]);
  bytes.writeInt32LE(bytes.length);
  return bytes;
}

function statusOf(server: Server): Document {
  const { servers, primary } = world().set;
  const stateOf = (each: Server) =>
    each !== server && (each.isCut || server.isCut) ? 8 : each === primary ? 1 : each.isUp ? 2 : 8;
  return {
    myState: stateOf(server),
    votingMembersCount: servers.length,
    members: servers.map((each) => ({ self: each === server, state: stateOf(each) })),
    optimes: {
      appliedOpTime: server.oplog.at(-1)?.document ?? NO_ENTRY,
      lastCommittedOpTime: server.oplog[server.committed - 1]?.document ?? NO_ENTRY,
    },
  };
}

const COMMANDS: Readonly<Record<string, (server: Server, command: Document) => Document>> = {
  hello: ({ oplog, committed }) => ({ lastWrite: { majorityOpTime: oplog[committed - 1]?.document } }),
  fsync: () => ({}),
  replSetGetStatus: statusOf,
  find(server, { filter, batchSize, readConcern }) {
    const entries = find(server, filter, readConcern.level === 'majority' ? server.committed : undefined);
    const batch = entries
      .slice(0, batchSize)
      .flatMap(({ bytes }, index) => [Buffer.from(`\x03${index}\0`), bytes]);
    return { cursor: documentOf([Buffer.from('\x04firstBatch\0'), documentOf(batch)]) };
  },
  async appendOplogNote(server, { data, writeConcern: { w, wtimeout } }) {
    const { set } = world();
    if (set.primary !== server) throw refusal(NOT_PRIMARY);
    const [index, entry] = [server.oplog.length, set.append('n', data)];
    const isCommitted = () => server.committed > index && server.oplog[index] === entry;
    return w === 1 || (await until(isCommitted, wtimeout, 50)) ? {} : { writeConcernError: {} };
  },
  async replSetStepDown(server, { replSetStepDown: seconds, secondaryCatchUpPeriodSecs: catchUp, force }) {
    if (await world().set.stepDown(server, seconds * SECOND, catchUp * SECOND, force)) return {};
    throw refusal(EXCEEDED_TIME_LIMIT);
  },
  replSetFreeze(server, { replSetFreeze: seconds }) {
    if (world().set.primary === server) throw refusal(NOT_SECONDARY);
    server.frozenUntil = Date.now() + seconds * SECOND;
    return {};
  },
};

export function clientOf(server: Server) {
  const pending = new Set<(error: Error) => void>();
  const send = <T>(what: string, { signal }: Document, effect: () => T): Promise<T> =>
    new Promise((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason));
      const ending =
        <V>(settle: (value: V) => void) =>
        (value: V) => {
          pending.delete(reject);
          settle(value);
        };
      pending.add(reject);
      request(what, ERRORS, () => {
        if (!server.isUp) throw closed();
        return effect();
      }).then(ending(resolve), ending(reject));
    });
  const query = (filter: Document, options: Document) =>
    send('query', options, () => {
      const found = find(server, filter);
      if (options['sort']?.$natural === -1) found.reverse();
      return found.slice(0, options['limit']).map(({ document }) => document);
    });
  const oplog = {
    find: (filter: Document, options: Document) => ({ toArray: () => query(filter, options) }),
    findOne: async (filter: Document, options: Document) =>
      (await query(filter, { ...options, limit: 1 }))[0] ?? null,
    aggregate: (_: unknown, options: Document) => ({ toArray: () => send('aggregate', options, () => []) }),
  };
  const db = {
    collection: () => oplog,
    command(command: Document, options: Document) {
      const [name = ''] = Object.keys(command);
      if (!(name in COMMANDS)) world().trace.fail('MODEL', `the server lacks the command ${name}`);
      return send(name, options, () => COMMANDS[name]!(server, command));
    },
  };
  const client = {
    db: () => db,
    once: () => {},
    connect: async () => client,
    close: async () => {
      for (const fail of pending) fail(closed());
    },
  };
  return client;
}
