import { expect, test } from 'vitest';
import type { ApiObject } from '../../../api/objects.ts';
import { BelayError } from '../../../base/error.ts';
import { MINUTE } from '../../../base/units.ts';
import { type Check, Checklist } from './checklist.ts';
import { isMarked } from './platform.ts';
import { isBackupOf } from './removal.ts';

const passes: Check = async () => 'fine';
const never: Check = () => new Promise(() => {});
const linesOf = ({ results }: Checklist): string[] =>
  results.map(({ name, result, detail }) => `${name} ${result}: ${detail}`);
const checklist = (limit = MINUTE, signal = new AbortController().signal): Checklist =>
  new Checklist(limit, signal, () => {});

test('a failure skips only the checks that need it', async () => {
  const checks = checklist();
  await checks.run('a', [], () => Promise.reject(new BelayError('Refused', 'no', { fix: 'ask again' })));
  await checks.run('b', ['a'], passes);
  await checks.run('c', ['b'], passes);
  await checks.run('d', [], passes);
  expect(linesOf(checks)).toEqual([
    'a failed: no; ask again',
    'b skipped: needs a',
    'c skipped: needs b',
    'd passed: fine',
  ]);
});

test('a time-out names the wait, and only the deletion follows', async () => {
  const checks = checklist(50);
  await checks.run('a', [], async (attempt) => {
    await attempt.until('a primary', () =>
      Promise.reject(new BelayError('ServerUnreachable', 'no response')),
    );
    return 'fine';
  });
  await checks.run('b', [], passes);
  await checks.runAlways('delete', never);
  expect(linesOf(checks)).toEqual([
    expect.stringMatching(/^a failed: timed out .* while waiting for a primary: no response$/),
    'b skipped: a did not end',
    expect.stringMatching(/^delete failed: timed out/),
  ]);
});

test('an interrupted check has not passed, and the deletion still runs', async () => {
  const interrupt = new AbortController();
  const checks = checklist(MINUTE, interrupt.signal);
  const running = checks.run('a', [], never);
  interrupt.abort();
  await running;
  await checks.run('b', [], passes);
  await checks.runAlways('delete', passes);
  expect(linesOf(checks)).toEqual([
    'a skipped: interrupted',
    'b skipped: interrupted',
    'delete passed: fine',
  ]);
});

test('a run owns only the objects with its own label', () => {
  const marked = { metadata: { labels: { 'belay.dev/selftest': 'a1' } } };
  expect([isMarked(marked, 'a1'), isMarked(marked, 'b2'), isMarked(marked, undefined)]).toEqual([
    true,
    false,
    true,
  ]);
  expect(isMarked({ metadata: {} }, undefined)).toBe(false);
});

test.each([
  ['belay-selftest', 'own', true],
  ['belay-selftest', undefined, true],
  ['belay-selftest', 'earlier', false],
  ['orders', undefined, false],
])('a backup of %s with the source %s belongs to the scratch database: %s', (name, uid, expected) => {
  const database = { metadata: { name: 'belay-selftest', uid: 'own' } } as ApiObject<'MongoDB'>;
  const backup = { spec: { mongodbResourceRef: { name } }, status: { source: uid && { uid } } };
  expect(isBackupOf(backup as ApiObject<'Backup'>, database)).toBe(expected);
});
