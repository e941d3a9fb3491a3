/** Test helpers: arbitrary documents, and a store with a running clock. */
import { type Document, Long, Timestamp } from 'bson';
import * as fc from 'fast-check';
import { type DataStore, type OpTime, ServerError, type WriteContext } from '../contracts.ts';
import { plain } from './bson.ts';

/** A write context whose clock moves by one with every write. */
export function contextWithClock(term = 1, start = 0): WriteContext & { last(): OpTime } {
  let increment = start;
  const optime = (): OpTime => ({ ts: new Timestamp({ t: 100, i: increment }), t: Long.fromNumber(term) });
  return {
    stamp: () => {
      increment += 1;
      return optime();
    },
    wall: new Date(1_700_000_000_000),
    last: optime,
  };
}

/** Everything a store holds that must survive: collections, documents in order, indexes, log, local documents. */
export function contents(store: DataStore, localKeys: readonly string[] = []): unknown {
  return {
    collections: store.databases().map((db) => [
      db,
      store.collections(db).map((info) => ({
        ...info,
        uuid: String(info.uuid),
        documents: store.find(`${db}.${info.name}`, {}),
        indexes: store.indexes(`${db}.${info.name}`),
        bytes: store.sizeBytes(`${db}.${info.name}`),
      })),
    ]),
    log: store.oplogAfter(null, Number.MAX_SAFE_INTEGER),
    last: store.lastApplied(),
    local: localKeys.map((key) => [key, store.getLocal(key)]),
  };
}

/** The server error an action is refused with. */
export function refused(action: () => unknown): ServerError {
  try {
    action();
  } catch (error) {
    if (error instanceof ServerError) return error;
    throw error;
  }
  throw new Error('not refused');
}
/** Documents found, as plain values. */
export const read = (
  store: Pick<DataStore, 'find'>,
  ns: string,
  filter: Document = {},
  rest: Document = {},
) => store.find(ns, { filter, ...rest }).map((document) => plain(document) as Document);
/** An update statement for one document. */
export const set = (filter: Document, update: Document, rest: Document = {}) => ({
  filter,
  update,
  multi: false,
  upsert: false,
  ...rest,
});

type Clock = ReturnType<typeof contextWithClock>;

/** Random writes of all kinds, by small numbers. */
export function act(store: DataStore, clock: Clock, [kind, n]: readonly [number, number]): void {
  const ns = `db.c${n % 2}`;
  const other = `db.c${(n + 1) % 2}`;
  const actions = [
    () => store.insert(ns, { _id: n, u: n % 5, tags: [n] }, clock),
    () => store.update(ns, set({ _id: n }, { $inc: { count: 1 }, $push: { tags: n } }), clock),
    () =>
      store.update(ns, set({ u: n % 5 }, { $set: { 'a.b': n }, $unset: { u: 1 } }, { multi: true }), clock),
    () => store.update(ns, set({ _id: n }, { replaced: n }, { upsert: true }), clock),
    () => store.delete(ns, { filter: { _id: n }, limit: 1 }, clock),
    () => store.delete(ns, { filter: { u: n % 5 }, limit: 0 }, clock),
    () => store.drop(ns, clock),
    () => store.rename(ns, other, true, clock),
    () => store.createIndexes(ns, [{ key: { u: 1 }, unique: n % 3 === 0, name: `u_${n % 2}` }], clock),
    () => store.dropIndexes(ns, '*', clock),
    () => store.collMod(ns, { validator: { n: { $ne: n } } }, clock),
    () => store.create('db.capped', { capped: true, size: 200 }, clock),
    () => store.insert('db.capped', { n, pad: 'x'.repeat(40) }, clock),
    () => store.dropDatabase('db', clock),
    () => transact(store, clock, ns, n),
  ];
  try {
    actions[kind % actions.length]!();
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
  }
}

function transact(store: DataStore, clock: Clock, ns: string, n: number): void {
  const view = store.beginTransaction();
  try {
    view.insert(ns, { _id: `t${n}` }, clock);
    view.update(ns, set({ _id: n }, { $set: { t: n } }), clock);
  } catch (error) {
    view.abort();
    throw error;
  }
  view.commit(clock);
}

/** A run of random writes. */
export const steps = fc.array(fc.tuple(fc.nat(14), fc.nat(7)), { maxLength: 40 });
