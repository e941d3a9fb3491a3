import { expect, test } from 'vitest';
import { object } from '../../../test/support/operator.ts';
import { MINUTE, SECOND } from '../../base/units.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { cutoverObstacle, mayBeEarly, remainingLimit, whyObsolete } from './jobs.ts';

const CREATED = Date.parse('2026-01-01T00:00:00Z');
const job = (kind: 'Restore' | 'Operation', spec: Loose, status: Loose = {}) =>
  object(kind, 'job', { spec: { mongodbResourceRef: { name: 'orders' }, ...spec }, status });
const database = (fields: Loose = {}) => object('MongoDB', 'orders', fields);
const RUNNING = database({ status: { phase: 'Running', runningGeneration: 1 } });

test('the limit of a Restore or a Cutover counts from its creation', () => {
  const restore = job('Restore', { startWithin: '10s' });
  expect(whyObsolete(restore, undefined, CREATED + 9 * SECOND)).toBeUndefined();
  expect(whyObsolete(restore, RUNNING, CREATED + 25 * SECOND)).toMatch(/^expired/);
  const cutover = job('Operation', { type: 'Cutover' });
  expect(whyObsolete(cutover, RUNNING, CREATED + 6 * MINUTE)).toMatch(/^expired/);
  expect(remainingLimit(cutover, CREATED + 2 * MINUTE)).toEqual({ timeout: '180s' });
  expect(remainingLimit(job('Restore', {}), CREATED + SECOND)).toEqual({});
  expect(
    whyObsolete(job('Restore', {}, { submittedGeneration: 1 }), RUNNING, CREATED + 60 * MINUTE),
  ).toBeUndefined();
});

test('a job does not act on a later database of the same name', () => {
  for (const current of [undefined, RUNNING])
    expect(whyObsolete(job('Restore', {}, { databaseUid: 'earlier' }), current, CREATED)).toContain(
      'was deleted',
    );
  const restart = job('Operation', { type: 'Restart' });
  const later = database({ metadata: { creationTimestamp: '2026-01-02T00:00:00Z' } });
  expect(whyObsolete(restart, later, CREATED)).toContain('long after');
  expect(whyObsolete(restart, RUNNING, CREATED + 600 * MINUTE)).toBeUndefined();
});

test.each<[Loose, string | undefined, boolean]>([
  [{}, undefined, true],
  [{}, 'Verifying', true],
  [{}, 'Following', false],
  [{}, 'Failed', false],
  [{ force: true }, 'Copying', false],
])('a Cutover with %j waits at the stage %s: %s', (spec, stage, waits) => {
  const migrating = database({ spec: { migration: {} }, status: { migration: { stage } } });
  expect(cutoverObstacle(job('Operation', { type: 'Cutover', ...spec }), migrating) !== undefined).toBe(
    waits,
  );
});

test.each<[Loose, boolean]>([
  [{ pointInTime: '2025-12-31T23:59:58Z' }, true],
  [{ pointInTime: '2025-12-31T20:00:00Z' }, false],
  [{ backup: 'applied-later' }, true],
  [{ backup: 'nightly' }, false],
])('a refused Restore with %j is tried again: %s', (spec, waits) => {
  const storage = object('BackupStorage', 'main', { status: { contents: [{ name: 'nightly' }] } });
  const surroundings = { database: RUNNING, backup: undefined, storage };
  expect(mayBeEarly(job('Restore', spec), surroundings)).toBe(waits);
  expect(mayBeEarly(job('Restore', spec), { ...surroundings, database: database() })).toBe(true);
});
