/** What a restore of collections has left out, and where it lists that. */
import type { ListedAccount, Omissions, OmittedTtl } from '../kinds/restoreOmissions.ts';

/** This collection in `admin` has every omitted TTL, and each other list that is too long for a status. */
export const OMISSIONS_COLLECTION = 'belayOmissions';

export const NO_OMISSIONS: Omissions = {
  ttls: [],
  missingUsers: [],
  restoredUsers: [],
  notes: [],
  totals: { ttls: 0, missingUsers: 0, restoredUsers: 0, notes: 0 },
};

export const ttlText = ({ namespace, index, expireAfterSeconds }: OmittedTtl): string =>
  `${namespace}${index === undefined ? '' : ` index ${index}`} with expireAfterSeconds ${expireAfterSeconds}`;

export const accountText = ({ kind, name, obstacle }: ListedAccount): string =>
  `${kind} ${name}${obstacle === undefined ? '' : ` (${obstacle})`}`;
