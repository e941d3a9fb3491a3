import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { makeCli } from '../../../../test/support/cli/rig.ts';
import { ORDERS, orders } from '../../../../test/support/server/rig.ts';
import { DAY, formatMoment, HOUR, MINUTE } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import { periodsOf, type Range, withRanges, withTests } from './evidence.ts';
import { keepEvidence, partsOf } from './records.ts';

test('a sliding window leaves every range and every gap in the record', async () => {
  const lengths = fc.array(fc.tuple(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 20 })), {
    minLength: 1,
  });
  await fc.assert(
    fc.property(lengths, (drawn) => {
      const truth: Range[] = [];
      let end = 0;
      for (const [length, gap] of drawn) {
        truth.push({ from: end + gap, to: end + gap + length });
        end += gap + length;
      }
      let recorded: readonly Range[] = [];
      for (let now = 0; now <= end; now++) {
        const visible = truth.map(({ from, to }) => ({
          from: Math.max(from, now - 14),
          to: Math.min(to, now),
        }));
        recorded = withRanges(
          recorded,
          visible.filter(({ from, to }) => from < to),
        );
      }
      expect(recorded).toEqual(truth);
    }),
  );
});

test('damage that is found later, and an archive that has stopped, are gaps', () => {
  const hours = (from: number, to: number) => ({ from: from * HOUR, to: to * HOUR });
  const ranges = withRanges([hours(0, 10)], [{ ...hours(2, 5), reason: 'damaged' }, hours(7, 11)]);
  const at = (now: number) =>
    periodsOf(ranges, { since: HOUR, until: DAY, now }).map((each) => [
      each.from.slice(11, 13),
      each.restorable,
      each.reason,
    ]);
  const periods = [
    ['01', true, undefined],
    ['05', false, 'damaged'],
    ['07', true, undefined],
  ];
  expect(at(11 * HOUR + MINUTE)).toEqual(periods);
  expect(at(13 * HOUR)).toEqual([...periods, ['11', false, undefined]]);
});

test('a flood of proofs is bounded, and hides neither a failure nor a drill', () => {
  const proof = (second: number) =>
    ({ kind: 'Proof', at: formatMoment(second * 1000), result: 'Proven' }) as const;
  const flood = Array.from({ length: 1000 }, (_, second) => proof(second));
  const rare = [
    { ...proof(2000), result: 'Failed' },
    { ...proof(3000), kind: 'Drill', result: 'Succeeded' },
  ] as const;
  const kept = withTests(withTests([], flood), [...flood, ...rare]);
  expect([kept.length, kept.slice(-2)]).toEqual([52, rare]);
});

test('the report has two years of weekly proofs for 18 months, also after a deletion', async () => {
  const cli = await makeCli();
  onTestFinished(() => cli.close());
  const { store, clock, control, deps } = cli.api;
  await cli.api.call('PUT', ORDERS, { body: orders() });
  await clock.advance(0);
  const database = (await store.list({ kind: 'MongoDB' })).items[0]!;
  const { namespace, name } = database.metadata;
  keepEvidence({ ...deps, engine: control.engine });
  const backup = await store.create({
    kind: 'Backup',
    namespace,
    name: 'base',
    spec: { mongodbResourceRef: { name } },
  });
  for (let week = 0; week < 104; week++) {
    const at = formatMoment(Date.UTC(2025, 0, 1 + 7 * week));
    const proof = { state: week === 100 ? 'Failed' : 'Proven', message: 'a pack is missing', at };
    await store.commit({
      status: [{ key: keyOf(backup), uid: backup.metadata.uid, value: { state: 'Failed', proof } }],
    });
    await clock.advance(0);
  }
  expect(await partsOf(store, database.metadata)).toHaveLength(1 + 18);
  expect((await cli.belay(['backup', 'report', '-n', namespace])).out).toMatch(
    /proof +Failed +base +- +a pack is missing/,
  );

  for (const object of [backup, database])
    await store.update(keyOf(object), { delete: true, finalizers: [] });
  const { out } = await cli.belay([
    'backup',
    'report',
    name,
    '-n',
    namespace,
    '--since',
    '2026-01-01T00:00:00Z',
    '-o',
    'json',
  ]);
  expect(JSON.parse(out).items[0].tests).toHaveLength(51);
  expect((await cli.belay(['backup', 'report', 'other'])).err).toContain('no record of backups');
});
