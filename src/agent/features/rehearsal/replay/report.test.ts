import { describe, expect, test } from 'vitest';
import { MAX_FINDINGS, type RehearsalReport } from '../../../../model/kinds/rehearsalReport.ts';
import type { Baseline, Completed, Outcome } from './outcomes.ts';
import { prepare, type Traits } from './prepare.ts';
import { reportOf } from './report.ts';

const TRAITS: Traits = {
  collections: ['orders'],
  volatile: false,
  sorted: false,
  orderDependent: false,
  grouped: false,
  unorderedArrays: false,
  workCounted: true,
  isWrite: false,
};

const done = (content: string, examined = 10, rest: Partial<Completed> = {}): Completed => ({
  kind: 'completed',
  result: { content, sequence: '' },
  documents: 1,
  work: { docsExamined: examined, keysExamined: 0, plan: 'COLLSCAN', sortsInMemory: false },
  millis: 5,
  ...rest,
});
const failed = (code: number): Outcome => ({ kind: 'failed', error: { code, codeName: 'Some' } });
const TIMED_OUT: Outcome = { kind: 'timedOut', millis: 30_000 };
const TOO_LARGE: Outcome = { kind: 'skipped', reason: 'TooLarge' };
const NOT_RUN: Outcome = { kind: 'skipped', reason: 'TimeLimit' };
const none = (examined = 1): Outcome => done('', examined, { documents: 0 });

type Row = readonly [before: Outcome, after: Outcome, rest?: Partial<Baseline>];

function report(...rows: readonly Row[]): RehearsalReport {
  const shape = {
    namespace: 'shop.orders',
    operation: 'find',
    shape: '{a: ?}',
    variant: 'v',
    traits: TRAITS,
  };
  const baselines = rows.map(([first, , rest]) => ({ ...shape, first, second: first, ...rest }));
  const sampling = { seconds: 1, samples: rows.length, warnings: [] };
  return reportOf(sampling, baselines, [{ name: 'after', outcomes: rows.map(([, after]) => after) }]);
}

describe('the report', () => {
  const open = { traits: { ...TRAITS, orderDependent: true } };
  const random = { traits: { ...TRAITS, volatile: true } };
  const write = { traits: { ...TRAITS, isWrite: true } };
  const reference = (content: string): Partial<Completed> => ({ reference: { content, sequence: '' } });
  const sorting = { docsExamined: 5000, keysExamined: 0, plan: 'COLLSCAN', sortsInMemory: true };

  test.for<[string, Row, string, ...string[]]>([
    ['the same result', [done('a'), done('a')], 'NoChange'],
    ['another result', [done('a'), done('b')], 'Regressions', 'ResultChanged'],
    ['a result that varies by itself', [done('a'), done('c'), { second: done('b') }], 'Failed'],
    ['another error code', [failed(1), failed(2)], 'Failed'],
    ['an error that is gone', [failed(1), done('a')], 'NoChange', 'ErrorGone'],
    ['a new error of a random query', [done('a'), failed(2), random], 'Regressions', 'NewError'],
    ['a little more work', [done('a', 10), done('a', 90)], 'NoChange'],
    ['a fast query that times out', [done('a'), TIMED_OUT], 'Regressions', 'MoreWork'],
    [
      'a slow query that times out',
      [done('a', 10, { millis: 20_000 }), TIMED_OUT],
      'Regressions',
      'MoreWork',
    ],
    ['a result that becomes too large', [done('a'), TOO_LARGE], 'Regressions', 'ResultChanged'],
    ['a large result that shrinks', [TOO_LARGE, done('a')], 'Regressions', 'ResultChanged'],
    ['a large result that fails', [TOO_LARGE, failed(2)], 'Regressions', 'NewError'],
    ['a write that becomes too large', [done('a'), TOO_LARGE, write], 'Regressions', 'NewError'],
    ['a write whose document is unknown', [done('a', 1, reference('r')), done('a'), write], 'Failed'],
    ['an error without a second run', [done('a'), failed(2), { second: NOT_RUN }], 'Regressions', 'NewError'],
    ['more work of a random query', [done('a'), done('b', 5e6), random], 'Regressions', 'MoreWork'],
    ['only an insert', [done('a'), done('a'), { operation: 'insert' }], 'Failed'],
    ['less work of a delete', [none(5000), none(0), { matched: true }], 'NoChange', 'LessWork'],
    ['a query that no longer times out', [TIMED_OUT, done('a')], 'Failed', 'LessWork'],
    [
      'a large sort',
      [done('a', 5000), done('a', 0, { documents: 5000, work: sorting })],
      'Regressions',
      'NewSort',
    ],
    [
      'another choice',
      [done('a', 1, reference('r')), done('b', 1, reference('r')), open],
      'NoChange',
      'UnspecifiedOrder',
    ],
    [
      'another result under a limit',
      [done('a', 1, reference('r')), done('b', 1, reference('s')), open],
      'Regressions',
      'ResultChanged',
    ],
    ['no match', [done('', 1, { documents: 0 }), done('', 1, { documents: 0 })], 'Failed'],
  ])('judges %s', ([, row, verdict, ...kinds]) => {
    const { findings, ...rest } = report(row);
    expect([rest.verdict, ...findings.map(({ kind }) => kind)]).toEqual([verdict, ...kinds]);
  });

  test('an unchanged query does not vouch for another', () => {
    const other = { namespace: 'shop.jobs', variant: 'w' };
    const beside = (row: Row): RehearsalReport => report([done('a'), done('a')], row);
    expect(beside([done('a'), NOT_RUN, other]).verdict).toBe('Failed');
    expect(beside([none(), none(), { ...other, matched: false }]).uncompared).toEqual([]);
    for (const matched of [true, undefined])
      expect(beside([none(), none(), { ...other, matched }]).message).toBe(
        'no regression in the 1 compared of 2 sampled query shapes; not fully compared: find shop.jobs',
      );
  });

  test('fails without samples', () => {
    expect(report()).toMatchObject({
      verdict: 'Failed',
      message: expect.stringContaining('no query was sampled'),
    });
  });

  test('weighs one value that loses against the others of its query', () => {
    const { verdict, findings } = report([done('a', 1), done('a', 200)], [done('b', 5000), done('b', 3)]);
    expect([verdict, findings.map(({ kind }) => kind)]).toEqual(['NoChange', ['LessWork']]);
  });

  test('is bounded, with regressions first', () => {
    const better = Array.from({ length: 150 }, (_, n): Row => [done('a', 900), done('a'), { shape: `${n}` }]);
    const { findings, omittedFindings } = report(...better, [done('a'), failed(2)]);
    expect([findings.length, omittedFindings, findings[0]?.kind]).toEqual([MAX_FINDINGS, 51, 'NewError']);
  });
});

describe('a replayed command', () => {
  const prepared = (operation: string, command: object): ReturnType<typeof prepare> =>
    prepare(
      { namespace: 'shop.orders', operation, shape: '', variant: '', at: new Date(0), command },
      new Map(),
    );

  test.for([
    ['aggregate', { aggregate: 'orders', pipeline: [{ $search: {} }] }],
    [
      'aggregate',
      { aggregate: 'orders', pipeline: [{ $unionWith: { coll: 'a', pipeline: [{ $vectorSearch: {} }] } }] },
    ],
    ['aggregate', { aggregate: 'orders', pipeline: [{ $out: 'a' }, { $match: {} }] }],
    ['find', { find: 'orders', tailable: true }],
    ['mapReduce', { mapReduce: 'orders' }],
  ] as const)(
    'never contacts another server, waits or writes outside a transaction: %s %j',
    ([operation, command]) => {
      expect(prepared(operation, command)).toBeNull();
    },
  );

  test('lacks its $out', () => {
    const forms = prepared('aggregate', { aggregate: 'orders', pipeline: [{ $limit: 1 }, { $out: 'a' }] });
    expect(JSON.stringify([forms?.command, forms?.reference])).not.toContain('$out');
    expect(JSON.stringify(forms?.explained)).toContain('$out');
  });
});
