/** The cases of a selection that real servers rarely produce. test/real/snapshot/partial-snapshot.test.ts has the others. */
import { type Document, Timestamp, UUID } from 'mongodb';
import { expect, test } from 'vitest';
import { WantedNamespaces } from '../../../../backup/replay/neededData.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { NeedsMoreFiles } from '../snapshotFiles.ts';
import { catalogIn } from './catalog.ts';
import { CatalogHistory } from './catalogHistory.ts';
import { entryFilter } from './entryFilter.ts';

const [A, B, C] = ['a', 'b', 'c'].map((digit) => digit.repeat(32)) as [string, string, string];
const stamp = (t: number): Timestamp => new Timestamp({ t, i: 0 });
const insert = (uuid: string, ns = 'shop.a'): Document => ({
  op: 'i',
  ns,
  ui: new UUID(uuid),
  o: { _id: 1 },
});
const command = (o: Document, uuid?: string): Document => ({
  op: 'c',
  ns: 'shop.$cmd',
  ...(uuid && { ui: new UUID(uuid) }),
  o,
});
const chained = (previous: number, o: Document): Document => ({
  op: 'c',
  ns: 'admin.$cmd',
  o,
  prevOpTime: { ts: stamp(previous) },
});
/** The entries get the timestamps 1, 2 and so on. */
const oplog = (...entries: readonly Document[]): readonly RawDocument[] =>
  entries.map((entry, index) => RawDocument.from({ ...entry, ts: stamp(index + 1) }));

function namesAfter(checkpoint: number, ...entries: readonly Document[]): Record<string, string> {
  const history = new CatalogHistory(
    [{ namespace: 'shop.a', uuid: A, files: [] }],
    stamp(checkpoint).toBigInt(),
  );
  for (const entry of oplog(...entries)) history.add(entry);
  return Object.fromEntries(history.names);
}

test('a collection that a transaction creates exists only after the commit', () => {
  const begun = [
    chained(0, { applyOps: [command({ create: 'b' }, B)], partialTxn: true }),
    chained(1, { applyOps: [insert(B, 'shop.b')], prepare: true }),
  ];
  expect(namesAfter(0, ...begun)).toEqual({ [A]: 'shop.a' });
  expect(namesAfter(0, ...begun, chained(2, { abortTransaction: 1 }))).toEqual({ [A]: 'shop.a' });
  expect(namesAfter(2, ...begun, chained(2, { commitTransaction: 1 }))).toEqual({
    [A]: 'shop.a',
    [B]: 'shop.b',
  });
});

test('the entry at the checkpoint is already in the catalog', () => {
  expect(namesAfter(1, command({ drop: 'b' }, B))).toEqual({ [A]: 'shop.a' });
});

test.each([
  ['an unknown command', command({ importCollection: 'shop.b' })],
  ['an unknown kind of entry', { ...insert(A), op: 'ci' }],
  ['a write to a collection that the catalog lacks', insert(B, 'shop.b')],
  ['a write without a UUID', chained(0, { applyOps: [{ op: 'i', ns: 'shop.a', o: { _id: 1 } }] })],
  ['a rename of an unknown collection', command({ renameCollection: 'shop.b', to: 'shop.c' }, B)],
])('%s ends the selection', (_, entry) => {
  expect(() => namesAfter(0, entry)).toThrow(NeedsMoreFiles);
});

test('the filter keeps whole transactions, and follows the collections that they create', () => {
  const kept = [
    insert(A),
    chained(0, { applyOps: [insert(B)], partialTxn: true }),
    chained(2, { applyOps: [insert(B)], count: 2 }),
    chained(0, { applyOps: [insert(A), command({ create: 'c' }, C)] }),
    command({ drop: 'c' }, C),
    insert(B, 'config.chunks'),
  ];
  const omitted = [
    insert(B),
    chained(0, { applyOps: [insert(B)] }),
    { ...chained(8, { applyOps: [insert(B)] }), multiOpType: 1 },
    { ...insert(B, 'config.system.preimages'), op: 'd' },
    { op: 'n', ns: '', o: {} },
  ];
  expect(oplog(...kept, ...omitted).map(entryFilter([A]))).toEqual([
    ...kept.map(() => true),
    ...omitted.map(() => false),
  ]);
});

test('only a whole collection name of * is a pattern', () => {
  const wanted = new WantedNamespaces(['shop.a*', 'tenant.*']);
  const needed = [
    'shop.a*',
    'shop.system.buckets.a*',
    'shop.system.views',
    'tenant.a.b',
    'admin.system.version',
  ];
  const others = ['shop.ab', 'tenant2.a', 'other.system.views', 'tenant.system.profile', 'local.oplog.rs'];
  expect([...needed, ...others].filter((namespace) => wanted.needs(namespace))).toEqual(needed);
});

const logged = (id: number, attr: Document): string => JSON.stringify({ id, ctx: 'initandlisten', attr });
const OPLOG_ENTRY = logged(4615634, {
  value: { ns: 'local.oplog.rs', ident: 'collection-1', md: { options: { uuid: { $uuid: A } } } },
});

test.each([
  ['no entry', []],
  ['no entry for a removed collection', [OPLOG_ENTRY, logged(6260800, { namespace: 'shop.a' })]],
  ['an entry of another format', [OPLOG_ENTRY, logged(4615634, { value: { ns: 'shop.a' } })]],
  ['an entry that is cut off', [OPLOG_ENTRY, OPLOG_ENTRY.slice(0, -5)]],
])('a log with %s is not taken for the catalog', async (_, lines) => {
  await expect(catalogIn(lines)).rejects.toThrow(NeedsMoreFiles);
});

test('the feature document of an old catalog is no collection', async () => {
  const features = logged(4615634, { value: { isFeatureDoc: true, ns: null } });
  expect(await catalogIn([features, OPLOG_ENTRY])).toEqual([
    { namespace: 'local.oplog.rs', uuid: A, files: ['collection-1.wt'] },
  ]);
});
