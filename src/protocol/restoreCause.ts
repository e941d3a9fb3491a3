/** The causes of failed restores in the reports of agents. */
import type { Millis } from '../base/units.ts';
import type { RestoreCause } from '../model/kinds/restoreCause.ts';

export const UNRELATED: RestoreCause = { code: 'Unrelated' };
export const UNKNOWN: RestoreCause = { code: 'Unknown' };
export const BACKUP_UNUSABLE: RestoreCause = { code: 'BackupUnusable' };
export const REPLAY_FAILED: RestoreCause = { code: 'ReplayFailed' };
export const TRANSFORM_FAILED: RestoreCause = { code: 'TransformFailed' };

/** The saved oplog is intact until `from`. A backup from after `to` does not need the damaged file. */
export const oplogDamaged = (from: Millis, to: Millis): RestoreCause => ({
  code: 'OplogDamaged',
  from: new Date(from).toISOString(),
  to: new Date(to).toISOString(),
});
