import type { Millis } from '../../base/units.ts';
import { listAt, textAt } from '../../model/paths.ts';

/** Advice for a refused time after the newest backup. Choosing an earlier time instead would lose writes needlessly. */
export function unsavedOplogFix(database: unknown, time: Millis, now: Millis): string | undefined {
  const saving = ['Starting', 'Running'].includes(textAt(database, 'status', 'backup', 'pitr') ?? '');
  const base = textAt(database, 'status', 'backup', 'lastSuccessful', 'restoreTo');
  const last = listAt(database, 'status', 'backup', 'restorable').at(-1);
  if (textAt(last, 'endReason') !== undefined && (textAt(last, 'to') ?? '') >= (base ?? '')) return undefined;
  if (!(saving && Date.parse(base ?? '') < time && time <= now)) return undefined;
  const span = textAt(database, 'spec', 'backup', 'pitr', 'oplogSpan');
  return `the oplog is saved every ${span}; wait for the next save and run this command again`;
}
