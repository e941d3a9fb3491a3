/** Restores through the API, and compares the result with a recorded state. */

import { differences, type RecordedState, recordState } from '../../../src/selftest/state.ts';
import { Backups } from '../backups.ts';
import type { Database, Fields } from '../database.ts';
import { restoreDocument, untilRestore } from '../restores.ts';

export const SEED = Number(process.env['BELAY_SEED'] ?? 1);

let restores = 0;

export const stateOf = (db: Database): Promise<RecordedState> => db.withClient(recordState, 'backup');

export const untilSaved = (db: Database, backup: string, time: string): Promise<unknown> =>
  new Backups(db).until(
    backup,
    ({ restorableUntil = '', rangeEndReason }) => restorableUntil >= time || rangeEndReason !== undefined,
  );

/** The differences from `expected` or, after a refusal, from the data before the attempt. */
export async function restoreAndCompare(
  db: Database,
  spec: Fields,
  expected: RecordedState,
): Promise<{ readonly refusal?: string | undefined; readonly differences: readonly string[] }> {
  const name = `compare-${++restores}`;
  const before = await stateOf(db);
  const { state, message } = await db.stack.apply(restoreDocument(db, name, spec)).then(
    () => untilRestore(db.stack, name),
    (error: Error) => ({ state: 'Refused', message: `${error.message} ${JSON.stringify(error)}` }),
  );
  if (state !== 'Succeeded') return { refusal: message, differences: differences(before, await stateOf(db)) };
  await db.ready();
  return { differences: differences(expected, await stateOf(db)) };
}

export const EQUAL = { differences: [] };
