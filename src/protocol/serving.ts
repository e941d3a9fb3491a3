/**
 * Decides whether a replica set's data may be served. The control plane and the agents ask the same function, each with the
 * histories that it knows. See decision 62.
 */

import { z } from 'zod';
import { parseDirectory } from './backupDirectory.ts';
import { comparisonFacts, type LaterWrites } from './comparison.ts';
import { isLaterHistory, type LastRestore } from './dataDirectory.ts';
import { hasMissedFork, SUPERSEDED } from './fork.ts';
import { object, text, type UnionOf } from './schema.ts';

/** The database has no copy of the later history on its volumes, so a user must choose between the two. */
export const OUTDATED = 'Outdated';
/** A restore has replaced the member's data on its peers. The released code is that of any data which is not the member's. */
export const REPLACED = 'ForeignData';
/** The member's machine is a copy of its host, and `chooseMachine` has kept the other. */
export const DUPLICATE_HOST = 'DuplicateHost';

const withholdingCode = z.enum([DUPLICATE_HOST, SUPERSEDED, OUTDATED, REPLACED]);
export type WithholdingCode = z.output<typeof withholdingCode>;

/** The history on the volumes of a member, or of a whole database. */
export interface OwnHistory {
  /** The volumes are empty or were kept from a deleted database, and no member has started on them yet. */
  readonly isNew?: boolean;
  /** The directory of the backup with which `spec.dataSource` fills the new volumes. */
  readonly source?: string | undefined;
  /** The epoch of the data directory. */
  readonly epoch?: number;
  /** An election term of the data. Undefined while it is unknown. */
  readonly term?: number | undefined;
  /** The `host:port` of the peers that the member cannot reach. */
  readonly unreachable?: readonly string[];
  /** A restore is a user's choice against every history that existed by then. */
  readonly restored?: LastRestore | undefined;
}

/** What the control plane's state, a peer or a storage says of the same replica set. */
export type KnownHistory =
  /** State: the member's data directories up to this epoch have a history that its replica set has left. */
  | { readonly kind: 'abandoned'; readonly epoch: number }
  /** State: the member's own volume has had this epoch, and a write of this term. */
  | { readonly kind: 'reached'; readonly epoch: number; readonly term: number }
  /** State: the database lacks later writes, and no user has chosen yet. */
  | { readonly kind: 'recorded' }
  /** Peer: it has given the member a configuration of this term, which leaves the member out. */
  | { readonly kind: 'configuration'; readonly term: number }
  /** Peer: it has a write of this term. */
  | { readonly kind: 'generation'; readonly term: number }
  /** Storage: these members were forced to continue alone, after a write of this term. */
  | { readonly kind: 'fork'; readonly survivors: readonly string[]; readonly term: number }
  /** Storage: it has these writes, which the volumes lack. */
  | ({ readonly kind: 'writes' } & LaterWrites)
  /** Storage: the latest backups under the database's name are in these directories. */
  | { readonly kind: 'backups'; readonly directories: readonly string[] }
  /** Storage: it has not answered yet. */
  | { readonly kind: 'unread' };

export type Serving =
  | { readonly kind: 'serve' }
  /** No member starts until the storage has answered. */
  | { readonly kind: 'wait' }
  | { readonly kind: 'withhold'; readonly code: WithholdingCode };

/** The part of a storage's later writes against which no restore has decided. */
export function unchosenWrites(
  { lostWrites, laterDirectories = [] }: LaterWrites,
  { at = 0, epoch = 0 }: Partial<LastRestore> = {},
): LaterWrites {
  const directories = laterDirectories.filter((name) => parseDirectory(name).since > at);
  return {
    ...(lostWrites && !isLaterHistory(lostWrites.term, epoch) && { lostWrites }),
    ...(directories.length > 0 && { laterDirectories: directories }),
  };
}

/** Why the volumes must not be served, if the known history is later than theirs. */
function laterHistory(own: OwnHistory, known: KnownHistory): WithholdingCode | false {
  const { epoch = 0, term, unreachable = [] } = own;
  const hasMissed = (later: number): boolean => term !== undefined && hasMissedFork(term, later);
  switch (known.kind) {
    case 'abandoned':
      return epoch <= known.epoch && SUPERSEDED;
    case 'reached':
      // An ordinary rollback also lowers the term, but never across a forced reconfiguration or a restore.
      return (epoch === known.epoch ? hasMissed(known.term) : epoch < known.epoch) && SUPERSEDED;
    case 'recorded':
      return OUTDATED;
    case 'configuration':
      // A member that has left in the usual way has a configuration of about the term of its last write.
      return hasMissed(known.term) && SUPERSEDED;
    case 'generation':
      return term !== undefined && isLaterHistory(Math.max(term, epoch), known.term) && REPLACED;
    case 'fork': {
      // The record is not signed, so it counts only against a member that reaches none of the survivors that it names.
      const isCutOff =
        known.survivors.length > 0 && known.survivors.every((host) => unreachable.includes(host));
      return isCutOff && term !== undefined && !hasMissedFork(known.term, term) && SUPERSEDED;
    }
    case 'writes':
      return Object.keys(unchosenWrites(known, own.restored)).length > 0 && OUTDATED;
    case 'backups':
      // Once a database has served, its own writes are later than those backups.
      return own.isNew === true && !known.directories.includes(own.source ?? '') && OUTDATED;
    case 'unread':
      return false;
  }
}

/** A later history always withholds the data. Only new volumes wait for an answer, so a restart depends on no other machine. */
export function decideServing(own: OwnHistory, known: readonly KnownHistory[]): Serving {
  const codes = known.map((history) => laterHistory(own, history));
  const code = withholdingCode.options.find((each) => codes.includes(each));
  if (code !== undefined) return { kind: 'withhold', code };
  return { kind: own.isNew && known.some(({ kind }) => kind === 'unread') ? 'wait' : 'serve' };
}

/** Why an agent runs no member on a data directory. It is stored in that directory, and ends with the data. */
export const withholding = object({
  code: withholdingCode,
  message: text,
  /** Present if the agent itself has found the later writes. */
  comparison: comparisonFacts.exactOptional(),
});
export type Withholding = z.output<typeof withholding>;

/** Both are refused unless the member's data directory has this epoch. Neither needs a running process. */
export const servingCommands = {
  /** Stops the member, and keeps it stopped until it has other data or gets `serveData`. */
  withholdData: { epoch: z.int(), code: withholdingCode, message: text },
  /** Lets the member run on its data again. The member forgets its backup goal, which names the directory that was left. */
  serveData: { epoch: z.int() },
};
export type ServingCommand = UnionOf<typeof servingCommands>;
