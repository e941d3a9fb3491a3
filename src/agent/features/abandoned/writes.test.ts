import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BSON, type Document, Timestamp, UUID } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { RawDocument, splitDocuments } from '../../../collections/rawDocument.ts';
import { Changes, Unextractable, writesIn } from './changes.ts';
import { saveEntries } from './writes.ts';

const [A, B] = [new UUID(), new UUID()];
const write = (op: string, ui: UUID, name: string, _id: unknown, more = {}) => ({
  op,
  ns: `shop.${name}`,
  ui,
  [op === 'u' ? 'o2' : 'o']: { _id },
  ...more,
});
const command = (o: object, ui?: UUID) => ({ op: 'c', ns: 'shop.$cmd', ...(ui && { ui }), o });
const rename = (ui: UUID, from: string, to: string, dropTarget?: UUID) =>
  command({ renameCollection: `shop.${from}`, to: `shop.${to}`, ...(dropTarget && { dropTarget }) }, ui);
const after = (previous: number, o: object) => ({
  ...command(o),
  prevOpTime: { ts: new Timestamp({ t: previous, i: 0 }) },
});
const inserts = (...ids: readonly number[]) => ({ applyOps: ids.map((id) => write('i', A, 'orders', id)) });

/** The entries have the seconds 1, 2 and so on. The survivors have the first `shared` of them. */
async function save(oplog: readonly Document[], shared = 0) {
  const directory = mkdtempSync(join(tmpdir(), 'belay-abandoned-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const all = oplog.map((entry, i) => RawDocument.from({ ...entry, ts: new Timestamp({ t: i + 1, i: 0 }) }));
  async function* entries() {
    yield* all.slice(shared);
  }
  const changes = new Changes({ withDocuments: true });
  const sharedPart = async (ts: bigint) => all.slice(0, Number(ts >> 32n));
  const summary = await saveEntries(directory, { entries: entries(), sharedPart }, changes);
  const documents = changes.collections.flatMap(({ namespace, documents }) =>
    [...documents].map(
      ([id, state]) => `${namespace} ${BSON.deserialize(Buffer.from(id, 'latin1'))['_id']} ${state}`,
    ),
  );
  const saved = [...splitDocuments(readFileSync(join(directory, 'local.oplog.rs/abandoned.bson')))];
  return { summary, documents, catalog: changes.catalog, entries: saved.length };
}

test('documents follow a renamed collection, and its successor has its own', async () => {
  const oplog = [write('i', A, 'orders', 1), rename(A, 'orders', 'old'), command({ create: 'orders' }, B)];
  expect(await save([...oplog, write('i', B, 'orders', 1), write('u', A, 'old', 2)])).toMatchObject({
    documents: ['shop.old 1 inserted', 'shop.old 2 changed', 'shop.orders 1 inserted'],
    catalog: [{ rename: 'shop.orders', to: 'shop.old' }],
    summary: { operations: 5, namespaces: ['shop.old', 'shop.orders'], period: { from: 1000, to: 5000 } },
  });
});

test('a $out drops its target, and has no temporary name', async () => {
  const oplog = [write('u', A, 'report', 1), command({ create: 'tmp' }, B), write('i', B, 'tmp', 2)];
  expect(await save([...oplog, rename(B, 'tmp', 'report', A)])).toMatchObject({
    documents: ['shop.report 2 inserted'],
    catalog: [{ drop: 'shop.report' }],
    summary: { namespaces: ['shop.report'] },
  });
});

test.each([
  ['iu', 'inserted'],
  ['id', undefined],
  ['ud', 'deleted'],
  ['di', 'changed'],
  ['did', 'deleted'],
  ['D', undefined],
  ['uD', undefined],
  ['Id', 'deleted'],
])('after the writes %s, of which capitals move between shards, a document is %s', async (ops, state) => {
  const oplog = [...ops].map((op) =>
    write(op.toLowerCase(), A, 'orders', 1, op < 'a' ? { fromMigrate: true } : {}),
  );
  expect((await save(oplog)).documents).toEqual(state ? [`shop.orders 1 ${state}`] : []);
});

test('the drop of a collection that has moved to another shard is not to be repeated', async () => {
  expect((await save([{ ...command({ drop: 'orders' }, A), fromMigrate: true }])).catalog).toEqual([]);
});

const [PARTIAL, PREPARED] = [
  after(0, { ...inserts(1), partialTxn: true }),
  after(1, { ...inserts(2), prepare: true, count: 2 }),
];
const COMMIT = after(2, { commitTransaction: 1, commitTimestamp: new Timestamp(1n) });

test.each([
  ['of several entries', [PARTIAL, after(1, { ...inserts(2), count: 2 })], 2, 2],
  ['that is prepared and committed', [PARTIAL, PREPARED, COMMIT], 2, 2],
  ['that is aborted', [PARTIAL, PREPARED, after(2, { abortTransaction: 1 })], undefined, 0],
  ['that was never committed', [PARTIAL], undefined, 0],
])('a transaction %s counts alike wherever the fork cuts it', async (_, oplog, operations, count) => {
  for (const shared of oplog.keys()) {
    const { summary, documents, entries } = await save(oplog, shared);
    expect([summary?.operations, documents.length]).toEqual([operations, count]);
    if (count > 0) expect(entries).toBe(oplog.length);
  }
});

test('a prepared transaction without an outcome is reported, and has only its entries', async () => {
  expect(await save([PARTIAL, PREPARED])).toMatchObject({
    summary: { operations: 2, namespaces: ['shop.orders'] },
    documents: [],
    entries: 2,
  });
});

test("the servers' own writes are not reported", async () => {
  const own = ['config.transactions', 'admin.system.keys'].map((ns) => write('i', A, '', 1, { ns }));
  expect((await save([...own, { op: 'n', ns: '', o: {} }])).summary).toBeNull();
});

test('ids beyond the memory limit end the extraction, unless their collections were dropped', () => {
  const changes = new Changes({ withDocuments: true });
  const add = (entry: Document) => writesIn(RawDocument.from(entry)).map((each) => changes.add(each));
  const fill = (ui: UUID) => [...'abcd'].map((letter) => add(write('i', ui, 'orders', letter.repeat(1e7))));
  fill(A);
  add(command({ drop: 'orders' }, A));
  fill(B);
  expect(() => fill(A)).toThrow(Unextractable);
});
