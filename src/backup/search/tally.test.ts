import * as fc from 'fast-check';
import { type Document, Long, Timestamp } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { SECOND } from '../../base/units.ts';
import { RawDocument } from '../../collections/rawDocument.ts';
import { uncoveredParts } from '../../mongodb/plan/protection/backup/catalog/searchRanges.ts';
import { directoryFiles } from '../storage/files.ts';
import { Tally } from './tally.ts';

const insert = (ns: string): Document => ({ op: 'i', ns, o: { _id: 'canary' } });
const command = (o: Document): Document => ({ op: 'c', ns: 'shop.$cmd', o });

/** Each replica set has its entries in the seconds from 11 on. `stops` reads are interrupted after their first part. */
async function tallyOf(sets: readonly (readonly Document[])[], { stops = 0, ...query }: Document = {}) {
  const directory = scratch();
  onTestFinished(() => directory.remove());
  const files = directoryFiles(directory.path, new AbortController().signal);
  const bytes = (entry: Document, t: number, i: number) =>
    RawDocument.from({ ...entry, ts: new Timestamp({ t, i }), t: Long.ONE }).bytes;
  for (const [set, entries] of sets.entries())
    await files.write(
      `pbmPitr/rs${set}/19700101/19700101000010-1.19700101000050-1.oplog`,
      Buffer.concat([
        ...entries.map((entry, index) => bytes(entry, 11 + index, set + 1)),
        bytes({ op: 'n' }, 50, 1),
      ]),
    );
  const replicaSets = sets.map((_, set) => `rs${set}`);
  const period = { rangeStart: 10 * SECOND, since: 10 * SECOND, until: 40 * SECOND, ...query };
  const tally = new Tally({ replicaSets, continuous: false, all: true, limit: 1, ...period }, undefined);
  for (let read = 0; !tally.hasRead(); read++) {
    let parts = 0;
    const throwIfAborted = () => {
      if (read < stops && ++parts > 1) throw new Error('stopped');
    };
    await tally
      .read(files, period.until, { signal: { throwIfAborted }, advance() {} } as never)
      .catch((error) => expect(error.message).toBe('stopped'));
  }
  expect(JSON.stringify(tally.result())).not.toContain('canary');
  return tally.result().tally!;
}

const WRITES = [
  insert('shop.orders'),
  { op: 'c', ns: 'admin.$cmd', o: { applyOps: [insert('shop.orders'), { op: 'd', ns: 'crm.people' }] } },
  { op: 'u', ns: 'shop.orders' },
  { ...insert('shop.orders'), fromMigrate: true },
  insert('config.transactions'),
  insert('admin.pbmLog'),
  insert('admin.loot'),
];

test.each([0, 5])(
  'writes are counted once, also in a transaction and after %i interruptions',
  async (stops) => {
    expect((await tallyOf([WRITES], { stops })).collections).toMatchObject([
      { namespace: 'shop.orders', inserts: 2, updates: 1, deletes: 0, first: '11:1', last: '13:1' },
      { namespace: 'crm.people', deletes: 1 },
      { namespace: 'admin.loot', inserts: 1 },
    ]);
  },
);

test('the period includes its first and last second, and a filter keeps the changes to users', async () => {
  const user = { op: 'd', ns: 'admin.system.users', o: { _id: 'admin.ann' } };
  const query = { since: 12 * SECOND, until: 14 * SECOND, collection: 'shop' };
  expect(await tallyOf([[user, ...WRITES.slice(1, 3), user, insert('shop.orders')]], query)).toMatchObject({
    collections: [{ namespace: 'shop.orders', inserts: 1, updates: 1 }],
    changes: [{ kind: 'user', action: 'dropped', name: 'admin.ann', position: '14:1' }],
  });
});

test('a command that reaches two shards is one change, and an unknown command is named', async () => {
  const entries = [command({ dropIndexes: 'orders', index: 'a_1' }), command({ truncateRange: 'orders' })];
  expect((await tallyOf([entries, entries])).changes).toMatchObject([
    { kind: 'index', action: 'dropped', name: 'shop.orders', details: ['a_1'] },
    { action: 'unknown', name: 'shop', details: ['truncateRange'] },
  ]);
});

test('the copies of an oplog give each second exactly once', async () => {
  const period = fc
    .tuple(fc.nat(20), fc.nat(10))
    .map(([start, length]) => ({ since: start * SECOND, until: (start + length) * SECOND }));
  const secondsOf = ({ since, until }: { since: number; until: number }) =>
    Array.from({ length: (until - since) / SECOND + 1 }, (_, index) => since + index * SECOND);
  await fc.assert(
    fc.property(fc.array(period), (copies) => {
      const parts = copies.reduce((all, copy) => all.concat(uncoveredParts(copy, all)), copies.slice(0, 0));
      expect(parts.flatMap(secondsOf).sort()).toEqual([...new Set(copies.flatMap(secondsOf))].sort());
    }),
  );
});
