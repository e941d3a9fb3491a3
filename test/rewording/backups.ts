/** Faults of backups, which the simulation does not have. */
import { archiveRanges } from '../../src/backup/archive/chains.ts';
import type { Segment } from '../../src/backup/archive/layout.ts';
import { DamagedFile } from '../../src/backup/storage/documents.ts';
import { DAY, formatMoment, HOUR, MINUTE, type Millis } from '../../src/base/units.ts';
import { timestampAt } from '../../src/collections/oplog/timestamp.ts';
import { type RestoreCause, restoreCauseSchema } from '../../src/model/kinds/restoreCause.ts';
import { translateReleased } from '../../src/model/released/texts.ts';
import {
  adviceAfter,
  correctedMark,
  markAfter,
} from '../../src/mongodb/plan/protection/backup/catalog/failedRestores.ts';
import { nextRenewal, withRenewal } from '../../src/mongodb/plan/protection/backup/catalog/schedules.ts';
import { backupStatuses } from '../../src/mongodb/plan/protection/backup/status.ts';
import { statusOf as restoreStatusOf } from '../../src/mongodb/plan/protection/restore/status.ts';
import { Archived } from '../support/plan/archived.ts';
import { FILLING_DISK, pausedAndFailing, statusOf } from '../support/plan/problems.ts';
import { derive, ORDERS } from './readers.ts';
import { fromOtherVersion } from './reword.ts';

/** Stores the statuses of the Backups, and reads them again. */
function storeBackups(database: Archived): void {
  database.backups = backupStatuses(database.scene(), database.plan()).map((backup) => ({
    ...backup,
    status: translateReleased('Backup', fromOtherVersion(backup.status)),
  }));
}

async function outcomeOf(database: Archived) {
  database.state = withRenewal(database.state, database.now);
  storeBackups(database);
  return {
    ...(await derive(ORDERS, statusOf(database, null, FILLING_DISK), database.now)),
    backups: database.backups,
    nextBase: nextRenewal(database.scene()),
    steps: database.steps(),
  };
}

/** The archive's segments, by the minutes since the snapshot. */
type Segments = readonly (readonly [from: number, to: number, timeline?: number, breakKind?: string])[];

function archived(segments: Segments): Archived {
  const database = new Archived();
  const start = Date.parse(database.backups[0]?.status.restoreTo ?? '');
  const at = (minutes: number): Millis => start + minutes * MINUTE;
  const files = segments.map(
    ([from, to, timeline = 1, kind]): Segment => ({
      key: `segment-${from}`,
      keyId: '0',
      size: 1,
      version: '1',
      plainBytes: 1,
      timeline,
      start: { ts: timestampAt(at(from)), term: 1n },
      end: { ts: timestampAt(at(to)), term: 1n },
      break: kind === undefined ? undefined : { kind, from: at(from + 1), to: at(from + 2) },
    }),
  );
  const ranges = translateReleased('ranges', fromOtherVersion({ ranges: archiveRanges(files) }));
  database.now = start + HOUR;
  database.pbm = { 'orders-0': { archive: { location: '/main', state: 'active', ...ranges } } };
  return database;
}

const BREAK_KINDS = ['restore', 'fcv', 'shards', 'resharding'];
const ARCHIVES: Readonly<Record<string, Segments>> = {
  'a lost segment': [
    [-1, 10],
    [20, 60],
  ],
  'a lost segment directly after the snapshot': [
    [-1, 0],
    [20, 60],
  ],
  'a gap in the archive': [
    [-1, 10],
    [20, 60, 2],
  ],
  'an archive that begins late': [[20, 60]],
  'a clock that is ahead': [[-1, 24 * 60]],
  ...Object.fromEntries(
    BREAK_KINDS.map((kind) => [
      `a break for ${kind}`,
      [
        [-1, 10],
        [10, 60, 1, kind],
      ],
    ]),
  ),
};

const CHANGES: Readonly<Record<string, (database: Archived) => void>> = {
  'another storage': (database) => database.moveTo('second'),
  'no recovery window': (database) => {
    const { continuous: _, ...backup } = database.desired.backup!;
    database.desired = { ...database.desired, backup: { ...backup, pitr: false } };
  },
  'failing uploads': (database) => {
    database.failing = ['main'];
  },
  'a missing snapshot': (database) => {
    database.storage = { ...database.storage, missing: database.backups.map(({ uid }) => uid) };
  },
};

/** The changed database after each of several reconciles. */
async function afterChange(change: (database: Archived) => void) {
  const database = new Archived();
  change(database);
  const outcomes = [];
  for (const duration of [MINUTE, HOUR, 2 * DAY]) {
    database.wait(duration);
    outcomes.push(await outcomeOf(database));
  }
  return outcomes;
}

/** Every cause gets the message of a damaged file, for which earlier releases blamed the snapshot. */
async function afterFailedRestore(code: RestoreCause['code']) {
  const database = archived([[-1, 60]]);
  const snapshot = database.backups[0]!;
  const restoreTo = Date.parse(snapshot.status.restoreTo ?? '');
  const cause = {
    code,
    from: formatMoment(restoreTo + 10 * MINUTE),
    to: formatMoment(restoreTo + 20 * MINUTE),
  };
  const written = restoreStatusOf('Failed', new DamagedFile('file').message, { cause, at: database.now });
  const status = translateReleased('Restore', fromOtherVersion(written));
  const restore = {
    name: 'r',
    own: true,
    spec: { namespaces: [] },
    time: restoreTo + 30 * MINUTE,
    restoreTo,
    status,
  };
  const marked = { restoreTo, continuous: true };
  const stored = markAfter(undefined, marked, [restore]);
  const mark = stored && correctedMark(fromOtherVersion(stored), marked);
  const { failure, replayLimit, damageFoundAt } = mark ?? {};
  database.backups = [{ ...snapshot, restoreFailure: failure?.message, replayLimit, damageFoundAt }];
  return { ...(await outcomeOf(database)), mark, advice: adviceAfter(restore, 'other') };
}

export async function backupOutcomes() {
  const outcomes = new Map([['a paused database', [await outcomeOf(pausedAndFailing())]]]);
  for (const [name, segments] of Object.entries(ARCHIVES))
    outcomes.set(name, [await outcomeOf(archived(segments))]);
  for (const [name, change] of Object.entries(CHANGES)) outcomes.set(name, await afterChange(change));
  for (const code of restoreCauseSchema.shape.code.options)
    outcomes.set(`a restore that fails with ${code}`, [await afterFailedRestore(code)]);
  return Object.fromEntries(outcomes);
}
