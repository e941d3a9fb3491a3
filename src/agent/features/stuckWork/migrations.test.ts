import { expect, test } from 'vitest';
import { MINUTE } from '../../../base/units.ts';
import { AbortedMigrations } from './abortedMigrations.ts';
import { causeOfError } from './migrationCause.ts';

const entry = (what: string, ns: string, note?: string) => ({
  what,
  ns,
  details: { from: 's1', to: 's0', note },
});
const aborts = (ns: string, count: number) =>
  Array.from({ length: count }, () => [
    entry('moveChunk.error', ns),
    entry('moveChunk.from', ns, 'aborted'),
  ]).flat();

test.each([
  ['two aborts', aborts('a.b', 2), []],
  ['three aborts', aborts('a.b', 3), ['a.b']],
  [
    'a commit between aborts',
    [...aborts('a.b', 2), entry('moveChunk.commit', 'a.b'), ...aborts('a.b', 2)],
    [],
  ],
  ["another collection's commit", [...aborts('a.b', 3), entry('moveChunk.commit', 'a.c')], ['a.b']],
  ['a drop', [...aborts('a.b', 3), entry('dropCollection', 'a.b')], []],
  [
    'one abort in each of ten collections',
    [...'0123456789'].flatMap((name) => aborts(name, 1)),
    [...'0123456789'],
  ],
])('after %s, the failing collections are reported until the attempts end', (_, entries, failing) => {
  const migrations = new AbortedMigrations();
  migrations.add(entries, 0);
  expect(migrations.repeated.map(({ namespace }) => namespace)).toEqual(failing);
  migrations.add([], 6 * MINUTE);
  expect(migrations.any).toBe(false);
});

test.each([
  ['Insert of { _id: 1, card: "secret" } failed. :: caused by :: E11000 duplicate key error', 'duplicateKey'],
  ['ExceededTimeLimit: Failed to delete orphaned shop.a range [{ k: "secret" }, { k: MaxKey })', 'orphans'],
  ['HostUnreachable: Connection refused', 'unknown'],
])('%s is %s, and is reported without values', (message, cause) => {
  expect(causeOfError(message)).toEqual({ cause, error: expect.not.stringContaining('secret') });
});
