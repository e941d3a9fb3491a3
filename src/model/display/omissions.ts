/** What a restore of collections has left out. */
import type { ListedAccount, Omissions, OmittedTtl } from '../kinds/restoreOmissions.ts';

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
