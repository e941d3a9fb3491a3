import { expect, test } from 'vitest';
import { Archived } from '../../../../test/support/plan/archived.ts';
import { backupWarnings } from '../../../../test/support/plan/problems.ts';
import { DAY } from '../../../base/units.ts';
import { nextDirectory, parseDirectory } from '../../../protocol/backupDirectory.ts';
import type { ComparisonFacts } from '../../../protocol/comparison.ts';
import { EPOCH_STEP } from '../../../protocol/dataDirectory.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import { planSequential } from '../plan.ts';
import { ACCEPT_DATA_LOSS, missingDataProblems } from '../protection/backup/catalog/missingData.ts';
import { queueReason } from '../protection/backup/queue.ts';
import { finish } from '../protection/restore/outcome.ts';
import type { ActiveRestore } from '../protection/restore/types.ts';

const LOST = { lostWrites: { term: 2, lastAt: 5000, replacedAt: 9000 } };
const RECOVERED_AT = Date.parse('2026-11-29T10:00:00Z');
const LATER = nextDirectory('orders-0123abcd', RECOVERED_AT, 'continued');

function reporting(facts: Partial<ComparisonFacts>, member = 'orders-0'): Archived {
  const db = new Archived();
  const comparison = { location: `/main/${db.state.backupPrefix}`, state: 'done', ...facts } as const;
  db.pbm = { ...db.pbm, [member]: { ...db.pbm[member], comparison } };
  return db;
}

const codes = (db: Archived): readonly string[] => missingDataProblems(db.scene()).map(({ code }) => code);

test('lost writes are reported before the search, and stay reported if no backup restores them', () => {
  const db = reporting(LOST);
  const directory = db.state.backupPrefix;
  expect(codes(db)).toEqual(['StartedOutdated']);
  expect(db.state.earlierData?.outdated).toEqual({
    directories: [{ directory, reaches: 5000, before: 9000 }],
    term: 2,
  });
  expect(db.perform()).toMatchObject([
    ...Array(3).fill({ kind: 'withholdData', code: 'Outdated' }),
    { kind: 'findEarlierData' },
  ]);
  expect(parseDirectory(db.state.backupPrefix).kind).toBe('unrestored');
  expect(missingDataProblems(db.scene())).toMatchObject([
    { message: expect.stringContaining(directory), remedies: [{ action: 'AcceptDataLoss' }] },
  ]);
});

test.each<[string, Partial<ComparisonFacts>, Archived['state']['restore']?, string?]>([
  ['a report about another directory', { ...LOST, location: '/main/default/other' }],
  ['the report of a former primary', LOST, undefined, 'orders-1'],
  ['writes that a restore has replaced', LOST, { epoch: EPOCH_STEP }],
  ['a recovery before the last restore', { laterDirectories: [LATER] }, { restoredAt: RECOVERED_AT + DAY }],
])('%s: no data is missing', (_, facts, restore, member) => {
  const db = reporting(facts, member);
  if (restore) db.state = { ...db.state, restore };
  expect(codes(db)).toEqual([]);
});

test("an accepted loss follows the later directory whatever its clock said, and raises the clients' term", () => {
  const db = reporting({ ...LOST, laterDirectories: [LATER] });
  expect([db.now < RECOVERED_AT, ACCEPT_DATA_LOSS.refuse?.(db.scene(), {} as never)]).toEqual([true, null]);
  db.state = ACCEPT_DATA_LOSS.begin(db.scene(), {} as never).state ?? db.state;
  expect(parseDirectory(db.state.backupPrefix).since).toBeGreaterThan(RECOVERED_AT);
  expect(db.state.clients?.raises?.['orders']).toBeGreaterThan(LOST.lostWrites.term);
  expect(codes(db)).toEqual([]);
});

test('a restore before the search has ended settles the choice too', () => {
  const db = reporting(LOST);
  const source = { prefix: db.scene().state.backupPrefix };
  const restore = { uid: 'r', name: 'r', namespaces: [], source } as unknown as ActiveRestore;
  db.state = finish(db.state, restore, { state: 'Succeeded', message: '', at: db.now });
  expect(codes(db)).toEqual([]);
});

test('a snapshot waits for a pending comparison, but not for one that has failed', () => {
  const waitOf = (db: Archived): string | null => {
    db.perform();
    db.add('next', 'Waiting', { type: 'snapshot' });
    return queueReason(db.scene(), db.backups.at(-1)!, null);
  };
  expect(waitOf(reporting({ state: 'pending' }))).toContain('being compared');
  const failed = reporting({ state: 'failed', error: 'no answer' });
  expect(waitOf(failed)).toBeNull();
  expect(backupWarnings(failed.scene())).toContainEqual(
    expect.objectContaining({ code: 'StorageNotCompared' }),
  );
});

const kindsOf = (db: Archived): readonly string[] => db.perform().map(({ kind }) => kind);

test('outdated data that Belay 0.8.0 has let serve is reported, and no member is stopped', () => {
  const db = new Archived();
  const directory = db.state.backupPrefix;
  db.state = { ...db.state, earlierData: { outdated: { directories: [{ directory }] }, missing: [] } };
  expect(codes(db)).toEqual(['StartedOutdated']);
  expect(kindsOf(db)).not.toContain('withholdData');
});

test('an agent of the previous release is not asked to stop its member, and the status says so', () => {
  const db = reporting(LOST);
  db.features = [];
  expect(kindsOf(db)).not.toContain('withholdData');
  const { blocks } = planSequential(db.scene());
  expect(blocks[0]?.detail).toContain('orders-0 accepts writes');
});

test.each(['before', 'after'])(
  "a copy's report does not stop the host, which returns without the copy's mark %s the search",
  (when) => {
    const db = new Archived();
    const directory = db.state.backupPrefix;
    const report = (facts: Partial<MemberFacts>): void => {
      db.observed = {};
      const volume = { id: 'volume', totalBytes: 1e12, freeBytes: 1e12 };
      const members = db
        .scene()
        .observed.members.map((each) => ({ ...each, facts: { ...each.facts!, volume, ...facts } }));
      db.observed = { members };
    };
    const comparison = { location: `/main/${directory}`, state: 'done', ...LOST } as const;
    report({ database: null, withheld: { code: 'Outdated', message: '', comparison } });
    expect(codes(db)).toEqual(['StartedOutdated']);
    if (when === 'after') db.perform();
    expect(db.state.backupPrefix === directory).toBe(when === 'before');
    const lost = {
      kind: 'exited',
      since: 0,
      exitCode: null,
      signal: null,
      failures: 1,
      nextStartAt: 1,
      message: '',
    } as const;
    report({ database: null, process: { ...lost, code: 'VolumeNotFound' } });
    expect(codes(db)).toEqual(['StartedOutdated']);
    report({});
    expect([codes(db), db.state.backupPrefix]).toEqual([[], directory]);
    expect(kindsOf(db)).not.toContain('withholdData');
  },
);
