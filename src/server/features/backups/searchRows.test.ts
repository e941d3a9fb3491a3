/** From oplog entries to the rows of a report. */
import type { Document } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../../test/support/agent/scratch.ts';
import {
  finishScan,
  HISTORY_PASSWORD,
  type History,
  historyQuery,
  saveHistory,
} from '../../../../test/support/savedHistory.ts';
import type { WriteRow } from '../../../api/oplogSearch.ts';
import { Scan } from '../../../backup/search/scan.ts';
import { directoryFiles } from '../../../backup/storage/files.ts';
import { parsePosition } from '../../../base/oplogPosition.ts';
import { SECOND } from '../../../base/units.ts';
import { cutText, rowsOf } from '../../../model/display/destructiveWrites.ts';
import { MAX_FOUND_WRITES, type SearchQuery } from '../../../protocol/oplogSearch.ts';
import { type FoundWrite, reportRows } from './searchRows.ts';

const SECONDS = 900;
const START = historyQuery([], 0).since;

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const writes = (ns: string, count: number, fields: Document = {}): Document[] =>
  Array(count).fill({ op: 'u', ns, o: { _id: 1 }, ...fields });
const command = (db: string, o: Document): Document => ({ op: 'c', ns: `${db}.$cmd`, o });
/** A script that begins in the second 400, and takes `pace` seconds for each tenant. */
const script =
  (sizes: readonly number[], pace: number, fields?: Document): History =>
  (second) =>
    sizes.flatMap((size, index) =>
      second === 400 + Math.floor(index * pace) ? writes(`t${index}.invoices`, size, fields) : [],
    );

interface Options extends Partial<SearchQuery> {
  readonly shards?: number;
  readonly isOldAgent?: boolean;
}

async function search(history: History, { shards = 1, isOldAgent, limit = 20, ...filter }: Options = {}) {
  const directory = scratch();
  onTestFinished(() => directory.remove());
  const files = directoryFiles(directory.path, new AbortController().signal);
  const replicaSets = range(shards).map((shard) => `shard${shard}`);
  for (const [shard, name] of replicaSets.entries()) {
    const part: History = (second) =>
      history(second).map((entry, i) => (i % shards === shard ? entry : null));
    await saveHistory(files, name, part, { seconds: SECONDS, segmentSeconds: 300 });
  }
  const query = { ...historyQuery(replicaSets, SECONDS), all: false, ...filter };
  const result = await finishScan(new Scan(query, HISTORY_PASSWORD), files, query);
  const all = isOldAgent
    ? result.writes.map(({ sweep: _, ...write }) => write)
    : [...result.writes, ...(result.smallWrites ?? [])];
  const found = all.map(
    (write, index): FoundWrite => ({
      ...write,
      at: parsePosition(write.position)!.time,
      isSmall: index >= result.writes.length,
      findBackup: () => 'base',
    }),
  );
  const report = reportRows(found, limit, query);
  const rows = rowsOf<WriteRow>(report);
  const summary = rows.map(({ kind, namespace, position, count, collections, complete }) => {
    const second = (parsePosition(position)!.time - START) / SECOND;
    const run = collections ? ` of ${collections.length}${complete ? '' : ', incomplete'}` : '';
    return `${second} ${kind} ${namespace} ${count}${run}`;
  });
  return { ...report, rows, summary, agentWarnings: result.warnings };
}

test.each([1, 3])(
  '60 tenants on %i shards are one row, and the items begin with the first',
  async (shards) => {
    const { summary, items, omitted, cut, warnings } = await search(script(Array(60).fill(20), 0.02), {
      shards,
    });
    expect(summary).toEqual(['400 update t0.invoices 1200 of 60']);
    expect(items[0]).toMatchObject({ namespace: 't0.invoices', count: 20, inRun: true });
    expect([items.length, omitted, cut, warnings]).toEqual([20, 40, undefined, []]);
  },
);

test('a script that runs for minutes includes its small tenants, also the first and the last', async () => {
  const history = script([2, 1, 50, 3, 40, 6], 70);
  expect((await search(history)).summary).toEqual(['400 update t0.invoices 102 of 6']);
  expect((await search(history, { collection: 't3' })).summary).toEqual(['610 update t3.invoices 3']);
  expect((await search(history, { isOldAgent: true })).summary).toEqual([
    '540 update t2.invoices 90 of 2, incomplete',
  ]);
});

test('a fast script is found even if all of its tenants are small', async () => {
  expect((await search(script(Array(30).fill(2), 0.1))).summary).toEqual(['400 update t0.invoices 60 of 30']);
  expect((await search(script(Array(30).fill(2), 10))).summary).toEqual([]);
});

test("small tenants are left out, with a note, if they cannot be told from the application's writes", async () => {
  const mistake = script([2, 50, 40], 1);
  const amidRoutine: History = (second) => [
    ...writes('t9.invoices', second % 20 === 0 ? 1 : 0),
    ...mistake(second),
  ];
  for (const history of [amidRoutine, script([2, 50, 40], 1, { txnNumber: 1 })])
    expect((await search(history)).summary).toEqual(['401 update t1.invoices 90 of 2, incomplete']);
});

test('one burst and a stray write are no run, and neither are bursts in a few collections of a database', async () => {
  const entries: Record<number, Document[]> = {
    340: writes('t1.invoices', 1),
    400: [...writes('t2.invoices', 50), ...writes('t2.orders', 30), ...writes('t2.carts', 20)],
  };
  expect((await search((second) => entries[second] ?? [])).summary).toEqual([
    '400 update t2.invoices 50',
    '400 update t2.orders 30',
    '400 update t2.carts 20',
  ]);
});

test.each([60, 180])('a job that visits all tenants every %i s is no row', async (period) => {
  const job: History = (second) =>
    second % period === 1
      ? range(12).flatMap((i) => writes(`t${i}.sessions`, i % 2 ? 20 : 2, { op: 'd' }))
      : [];
  expect((await search(job)).summary).toEqual([]);
});

test('drops form runs by their names, by their database, and as databases', async () => {
  const entries: Record<number, Document[]> = {
    100: ['a1f', '77c'].map((id) => command('app', { drop: `orders_${id}` })),
    200: ['a', 'b', 'c', 'd', 'e'].map((name) => command('shop', { drop: name })),
    300: ['x', 'y'].flatMap((db) => [command(db, { drop: 'a' }), command(db, { dropDatabase: 1 })]),
    400: ['1', '2'].map((id) => command('shop', { drop: `belay.replaced.${id}` })),
  };
  expect((await search((second) => entries[second] ?? [])).summary).toEqual([
    '100 drop app.orders_a1f 0 of 2',
    '200 drop shop.a 0 of 5',
    '300 dropDatabase x 0 of 2',
  ]);
});

test('the report says when the limit has cut the earliest row', async () => {
  const names = ['a.x', 'b.y', 'c.z'];
  const history: History = (second) =>
    names.flatMap((name, i) => (second === 400 + i ? writes(name, 20) : []));
  const { rows, cut } = await search(history, { limit: 2 });
  expect(cutText(cut!, rows)).toBe(
    '1 row beyond the limit, including the earliest of all, at 2027-01-15T08:06:40Z',
  );
});

test('a run at an end of the searched period may go on outside it', async () => {
  const period = { since: START + 415 * SECOND, until: START + 455 * SECOND };
  const { warnings } = await search(script(Array(9).fill(20), 10), period);
  expect(warnings).toEqual([
    expect.stringContaining('begun before'),
    expect.stringContaining('may continue'),
  ]);
});

test('more drops than an agent keeps still show their start, and a warning', async () => {
  const dropDatabases: History = (second) =>
    second === 400 ? range(MAX_FOUND_WRITES + 1).map((i) => command(`t${i}`, { dropDatabase: 1 })) : [];
  const { rows, agentWarnings } = await search(dropDatabases);
  expect(rows).toMatchObject([{ namespace: 't0' }]);
  expect(agentWarnings).toEqual([expect.stringContaining('a run may lack collections')]);
});
