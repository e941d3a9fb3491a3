import type { ApiObject } from '../../../api/objects.ts';
import type { Millis } from '../../../base/units.ts';

/** Advice for a refused time after the newest backup. Choosing an earlier time instead would lose writes needlessly. */
export function unsavedOplogFix(
  database: ApiObject<'MongoDB'> | null,
  time: Millis,
  now: Millis,
): string | undefined {
  const { pitr, lastSuccessful, restorable } = database?.status?.backup ?? {};
  const saving = pitr === 'Starting' || pitr === 'Running';
  const base = lastSuccessful?.restoreTo ?? '';
  const last = restorable?.at(-1);
  if (last?.endReason !== undefined && last.to >= base) return undefined;
  if (!(saving && Date.parse(base) < time && time <= now)) return undefined;
  const condition = database?.status?.conditions?.find(({ type }) => type === 'BackupReady');
  const { status, reason = '', message } = condition ?? {};
  // Saving the oplog counts as running while its storage fails.
  const isInterrupted = pitr === 'Starting' ? reason !== 'Starting' : reason.startsWith('Storage');
  if (status === 'False' && isInterrupted)
    return `repair the backups and run this command again, or choose an earlier time and lose the later writes; the oplog is not being saved: ${message}`;
  const policy = database?.spec.backup;
  const span = policy?.recoveryWindow
    ? `${policy.archiveInterval ?? '10s'}, and less often without writes`
    : policy?.pitr.oplogSpan;
  return `the oplog is saved every ${span}; wait for the next save and run this command again`;
}
