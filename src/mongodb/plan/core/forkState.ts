/** The persisted state of forced reconfigurations. ../protection/backup/archive/README.md has a worked example. */

import type { Millis } from '../../../base/units.ts';
import type { OpTime } from '../../../protocol/oplogRanges.ts';

export interface ForkedSet {
  /** The `host:port` of the members that continued. */
  readonly survivors: readonly string[];
  /** The members that the reconfiguration has left out: the version of each one's mongod, by the id of its volume. */
  readonly leftOut: Readonly<Record<string, string>>;
  /** The survivors' last oplog entry from before the fork. Until `ends` is known, it is only the start of that entry's second. */
  readonly last: OpTime;
  /** The last entry of each of the survivors' recent terms before the fork. Absent until they are searched, and empty if none is found. */
  readonly ends?: readonly OpTime[];
}

export interface Fork {
  /** The uid of the Operation that forced the reconfiguration. */
  readonly uid: string;
  readonly sets: Readonly<Record<string, ForkedSet>>;
  /** The move of the backups: the directory that the database has left, the next one, and the time. Absent until it has moved. */
  readonly left?: { readonly directory: string; readonly next: string; readonly at: Millis };
  /** The storages on which the old directory still lacks `superseded.json`, the record of the fork. */
  readonly unsealed?: readonly string[];
  /** The storages whose old archive has not yet been searched for the writes that only the lost members had. */
  readonly unread?: readonly string[];
}
