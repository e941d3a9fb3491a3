import { appendFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { ManualClock } from '../../../../test/support/engine/clock.ts';
import { HOUR, MINUTE } from '../../../base/units.ts';
import type { Loose } from '../../../model/schema/paths.ts';
import { readableEntry } from '../../../protocol/logEntry.ts';
import { MAX_SHAPES, p95Millis } from '../../../protocol/queryStatistics.ts';
import { backgroundWritesEnded } from '../../../system/files.ts';
import { currentOpOf } from './currentOps.ts';
import { readLogRange } from './logReader.ts';
import { shapeOf } from './queryShape.ts';
import { SlowEntries } from './slowEntries.ts';
import { SlowLog } from './slowLog.ts';
import { SlowTotals } from './slowTotals.ts';

const LOGGER = { debug() {}, info() {}, warn() {}, error() {} };
const NOW = Date.parse('2026-01-31T12:00:00Z');
const find = (filter: unknown, rest: Loose = {}): Loose => ({ find: 'c', filter, ...rest });
const line = (at: number, attr: Loose = {}, rest: Loose = {}): string =>
  JSON.stringify({
    t: { $date: new Date(at).toISOString() },
    s: 'I',
    c: 'COMMAND',
    id: 51803,
    ctx: 'conn1',
    msg: 'Slow query',
    attr: { type: 'command', ns: 'd.c', command: find({ a: 1 }), durationMillis: 100, ...attr },
    ...rest,
  });

function scratchLog(): string {
  const folder = mkdtempSync(join(tmpdir(), 'belay-slow-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, 'mongod.log');
}

test('a mirrored read is not counted as an execution', () => {
  const entries = new SlowEntries();
  expect(entries.parse(line(NOW, { command: find({ a: 1 }, { mirrored: true }) }), 0)).toBeNull();
  expect(entries.parse(line(NOW), 0)).not.toBeNull();
});

test('no value, and no key of a literal document, is part of a shape', async () => {
  const { literal } = fc.letrec((tie) => ({
    literal: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom('CANARY', 7654321, { $oid: 'CANARY' }, { $CANARY: 1 }, { $ref: 'CANARY', $id: 1 }),
      fc.array(tie('literal'), { maxLength: 2 }),
      tie('literal').map((value) => ({ CANARY: value })),
      tie('literal').map((value) => ({ CANARY: 1, $gt: value })),
    ),
  }));
  await fc.assert(
    fc.property(literal, (value) => {
      const filter = {
        a: value,
        b: { $in: [value], $not: { $gt: value } },
        c: { $elemMatch: { d: value, e: { $eq: value } } },
        f: { $all: [value], $elemMatch: { $lt: value } },
        $or: [{ g: value }, { $expr: value }, { $comment: value }],
      };
      const pipeline = [{ $match: filter }, { $set: { CANARY: value } }, { $lookup: { pipeline: [value] } }];
      for (const command of [
        find(filter, {
          comment: value,
          hint: value,
          projection: value,
          min: value,
          sort: { s: { $meta: value } },
        }),
        { aggregate: 'c', pipeline, let: value },
        { q: filter, u: value },
        { update: 'c', updates: [{ q: filter, u: value }] },
        { insert: 'c', documents: [value] },
        { $truncated: 'CANARY' },
      ])
        expect(JSON.stringify(shapeOf('d.c', 'command', command))).not.toMatch(/CANARY|7654321/);
    }),
  );
});

test('values, the order of conditions and the lengths of lists do not change a shape', () => {
  const shape = (filter: Loose): string => shapeOf('d.c', 'command', find(filter)).shape;
  expect(shape({ b: { $in: [1] }, a: 1, $or: [{ c: 1 }] })).toBe('{$or: [{c: ?}], a: ?, b: {$in: ?}}');
  expect(shape({ $or: [{ c: 2 }, { c: 3 }], a: { $eq: { $oid: '0' } }, b: { $in: [2, 3] } })).toBe(
    '{$or: [{c: ?}], a: ?, b: {$in: ?}}',
  );
});

test.each<[Loose, string]>([
  [find({ r: { $gt: 1 }, e: { $date: '' } }, { sort: { e: 1, s: -1 } }), 'e|s|r'],
  [find({ r: { $gt: 1 } }, { sort: { r: -1 } }), '|r|'],
  [find({ a: 1, $or: [{ b: 1 }, { c: 1 }] }), 'b,a|| c,a||'],
  [find({ a: 1, $or: [{ b: 1 }, { c: { $ne: 1 } }] }), 'a||'],
  [find({ $or: [{ b: 1 }, { _id: 1 }, { c: { $lt: 1 } }] }), 'b|| ||c'],
  [find({ $or: [{ b: 1 }, { c: { $ne: 1 } }] }), ''],
  [find({ x: { $elemMatch: { a: 1 } }, y: { $all: [1] } }), 'x.a||'],
  [find({ _id: 1, a: 1 }), ''],
  [find({ a: 1, $text: { $search: '' } }), ''],
  [find({ a: 1 }, { hint: 'b_1' }), ''],
  [find({}, { sort: { $natural: -1 } }), ''],
  [find({ a: 1 }, { sort: { $natural: -1 } }), ''],
  [find({ a: 1, 2024: { $gt: 1 } }), 'a||'],
  [find({ a: { $regex: '^ab' }, b: { $regex: 'ab' }, c: { $regex: '^a', $options: 'i' } }), '||a'],
  [find({ a: { $regex: '^a?' }, b: { $regex: '^a|b' }, c: { $in: [{ $regularExpression: {} }] } }), ''],
  [find({ r: { $gt: 1 } }, { sort: { s: 1 } }), '|s|'],
  [{ distinct: 'c', key: 'k', query: { a: 1 } }, 'a||k'],
  [{ aggregate: 'c', pipeline: [{ $project: { a: 1, b: '$x' } }, { $match: { a: 1, b: 1 } }] }, 'a||'],
  [{ aggregate: 'c', pipeline: [{ $set: { 'a.x': 1 } }, { $match: { a: 1, b: 1 } }] }, 'b||'],
  [{ aggregate: 'c', pipeline: [{ $match: { a: 1 } }, { $facet: { f: [{ $unionWith: 'u' }] } }] }, ''],
  [
    {
      aggregate: 'c',
      pipeline: [{ $match: { a: 1 } }, { $sort: { s: 1 } }, { $limit: 1 }, { $match: { b: 1 } }],
    },
    'a|s|',
  ],
  [{ aggregate: 'c', pipeline: [{ $group: {} }, { $sort: { s: 1 } }] }, ''],
])('the access pattern of %j is "%s"', (command, expected) => {
  const { patterns } = shapeOf('d.c', 'command', command);
  expect(
    patterns
      .map(({ equality, sort, range }) => `${equality}|${sort.map(([field]) => field)}|${range}`)
      .join(' '),
  ).toBe(expected);
});

test("Belay's, PBM's and the server's own operations are left out, and a write counts once", () => {
  const entries = new SlowEntries();
  const operation = (attr: Loose): string | undefined => entries.parse(line(NOW, attr), 0)?.query.operation;
  for (const attr of [
    { appName: 'belay-agent' },
    { appName: 'pbm-agent' },
    { ns: 'local.oplog.rs' },
    { type: 'none' },
  ])
    expect(operation(attr)).toBeUndefined();
  expect(entries.parse(line(NOW).slice(0, -9), 0)).toBeNull();
  expect(operation({ command: { getMore: 1 }, originatingCommand: find({}) })).toBe('find');
  const batch = { ns: 'd.$cmd', command: { delete: 'c', deletes: [{ q: { a: 1 } }] } };
  expect([{ type: 'remove', command: { q: { a: 1 } } }, batch, batch].map(operation)).toEqual([
    'delete',
    undefined,
    'delete batch',
  ]);
});

test('a frequent shape survives a flood of rare ones, and every execution is accounted for', () => {
  const [totals, entries] = [new SlowTotals(), new SlowEntries()];
  const add = (field: string, durationMillis: number): void =>
    totals.add(entries.parse(line(NOW, { command: find({ [field]: 1 }), durationMillis }), 0)!);
  for (let n = 1; n <= 2000; n++) {
    add(`rare${n}`, 500);
    if (n > 1000) add('frequent', n - 900);
  }
  const { shapes, dropped } = totals.since(0);
  expect(shapes).toHaveLength(MAX_SHAPES);
  expect(shapes.reduce((sum, shape) => sum + shape.totals.count, dropped)).toBe(3000);
  const frequent = shapes.find(({ query }) => query.shape === '{frequent: ?}')!.totals;
  expect(frequent.count).toBeGreaterThan(950);
  expect(Math.abs(p95Millis(frequent) / 1050 - 1)).toBeLessThan(0.1);
});

test('totals outlive the log and the agent, are rebuilt if damaged, and expire', async () => {
  const [path, clock] = [scratchLog(), new ManualClock()];
  await clock.advance(NOW - clock.now());
  let slow: SlowLog | undefined;
  const restart = (): void => {
    slow?.close();
    slow = new SlowLog({ path, isEnabled: () => true, clock, log: LOGGER });
  };
  const write = async (): Promise<void> => {
    appendFileSync(path, `${line(clock.now())}\n`);
    await clock.advance(2 * MINUTE);
  };
  const count = async (): Promise<number> => {
    const answer = slow!.since(0);
    await clock.advance(100);
    return (await answer).shapes[0]?.totals.count ?? 0;
  };
  restart();
  await write();
  await write();
  restart();
  expect(await count()).toBe(2);
  renameSync(path, `${path}.gone`);
  await write();
  restart();
  expect(await count()).toBe(3);
  // As after a power cut, the log is shorter than the saved position.
  const kept = line(clock.now() - 2 * MINUTE - 100);
  await write();
  writeFileSync(path, `${kept}\n`);
  expect(await count()).toBe(4);
  await backgroundWritesEnded();
  writeFileSync(join(dirname(path), 'slow-queries.json'), '{"cursor":');
  restart();
  expect(await count()).toBe(1);
  await clock.advance(25 * HOUR);
  expect(await count()).toBe(0);
});

test('a time range returns exactly its lines, across rotated files', () => {
  const log = scratchLog();
  const lines = Array.from({ length: 6000 }, (_, n) => line(NOW + n));
  for (const [at, suffix] of ['.2', '.1', ''].entries())
    writeFileSync(log + suffix, `${lines.slice(2000 * at, 2000 * (at + 1)).join('\n')}\n`);
  const read = (since: number, until: number, cursor: string | null = null): readonly string[] => {
    const page = readLogRange(log, { since, until, cursor });
    return [...page.lines, ...(page.more ? read(since, until, page.cursor) : [])];
  };
  for (const [from, to] of [
    [-5, 3],
    [1234, 4321],
    [1999, 2000],
    [2000, 2000],
    [5990, 7000],
    [6500, 7000],
  ] as const)
    expect(read(NOW + from, NOW + to)).toEqual(lines.slice(Math.max(0, from), to + 1));
});

test('a readable line starts with the duration, keeps long integers and escapes control characters', () => {
  const text = line(NOW, { command: find({ a: '\u202e', b: 0 }, { lsid: {} }) }).replace(
    '"b":0',
    '"b":9007199254740993',
  );
  expect(readableEntry(text)).toMatchObject({
    time: '2026-01-31 12:00:00.000',
    message: 'Slow query 100 ms',
    details: 'ns=d.c command={"find":"c","filter":{"a":"\\u202e","b":"9007199254740993"}} [conn1]',
  });
});

const ROUTED = {
  effectiveUsers: [{ user: '__system', db: 'local' }],
  clientMetadata: { mongos: { client: '10.0.0.1:5' } },
};
test.each<[Loose, boolean]>([
  [{}, false],
  [{ connectionId: undefined }, true],
  [{ effectiveUsers: [] }, true],
  [{ effectiveUsers: [{ user: '__system', db: 'local' }] }, true],
  [{ effectiveUsers: [{ user: 'backup', db: 'admin' }] }, true],
  [{ ...ROUTED, ns: 'shop.orders' }, false],
  [{ ...ROUTED, ns: 'config.chunks' }, true],
  [{ ...ROUTED, ns: 'shop.orders', command: { createIndexes: 'orders' } }, true],
  [{ appName: 'belay-agent' }, true],
  [{ command: { _shardsvrMoveRange: 1 } }, true],
  [{ command: { replSetStepDown: 1 } }, true],
])('an operation with %j is internal: %s', (fields, internal) => {
  const op = {
    opid: 1,
    connectionId: 2,
    effectiveUsers: [{ user: 'app', db: 'admin' }],
    command: find({}),
    ...fields,
  };
  expect(currentOpOf(op, 'process').internal).toBe(internal);
  expect(currentOpOf(op, 'process').id).not.toBe(currentOpOf(op, 'restarted').id);
});
