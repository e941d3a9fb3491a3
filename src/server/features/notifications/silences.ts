/** A silence is an object of an internal kind, named by its database's uid. */
import type { Silence } from '../../../api/incidents.ts';
import type { Millis } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';

export const SILENCE_KIND = 'Silence';

declare module '../../../base/objectTypes.ts' {
  interface ObjectTypes {
    [SILENCE_KIND]: { spec: Silence; status: object };
  }
}

export const isActive = (silence: StoredObject<typeof SILENCE_KIND> | null, now: Millis): boolean =>
  silence !== null && now < Date.parse(silence.spec.until);
