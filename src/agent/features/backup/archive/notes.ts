/** The no-op entries that the archive writes to the oplog. */

import { hash } from 'node:crypto';
import { type Document, type MongoClient, Timestamp } from 'mongodb';
import { allSegmentsAmong, type Position, type Segment } from '../../../../backup/archive/layout.ts';
import type { ArchiveWriter } from '../../../../backup/archive/writer.ts';
import { isAnotherHistory } from '../../../../backup/oplog/breaks.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { timeLimit } from '../../../../driver/command.ts';
import { oplogOf } from '../../../../driver/oplog.ts';
import { localRead } from './source.ts';

const NOTE_LIMIT: Millis = 2 * SECOND;
/** The first search may have to read far back in a busy oplog. Without a result, the member lists the archive. */
const SEARCH_LIMIT: Millis = 5 * SECOND;

async function append(primary: MongoClient, fields: Document, w: 'majority' | 1): Promise<boolean> {
  const data = { msg: 'oplog archive', ...fields };
  const command = { appendOplogNote: 1, data, writeConcern: { w, wtimeout: NOTE_LIMIT } };
  const reply = await primary
    .db('admin')
    .command(command, timeLimit(NOTE_LIMIT))
    .catch(() => null);
  return reply !== null && reply['writeConcernError'] === undefined;
}

/** A time can be restored only if the archive has a later entry. Returns whether the note was committed. */
export const appendNote = (primary: MongoClient): Promise<boolean> => append(primary, {}, 'majority');

/** Finds the notes that name the uploaded segments of one archive. */
export class Announcements {
  /** Tells the archives of two storages apart. */
  readonly archive: string;
  #searchedUntil: bigint | undefined;

  constructor(location: string) {
    this.archive = hash('sha256', location).slice(0, 16);
  }

  /** The next search begins after this timestamp. */
  skipTo(ts: bigint): void {
    if (ts > (this.#searchedUntil ?? 0n)) this.#searchedUntil = ts;
  }

  /**
   * The newest announcement since the last call. mongod limits only a forward scan of the oplog by its timestamps, so only the
   * first search reads backward.
   */
  async newest(member: MongoClient, until: bigint): Promise<Document | undefined> {
    const after = this.#searchedUntil;
    if (until <= (after ?? 0n)) return undefined;
    this.#searchedUntil = until;
    const ts = { $gt: new Timestamp(after ?? 0n), $lte: new Timestamp(until) };
    const order = after === undefined && ({ sort: { $natural: -1 }, limit: 1 } as const);
    const entries = await oplogOf(member)
      .find({ ts, op: 'n', 'o.archive': this.archive }, { ...localRead(SEARCH_LIMIT), ...order })
      .toArray();
    return entries.at(-1)?.['o'];
  }

  /** The timestamp at which the segment of that announcement ends. */
  async newestEnd(member: MongoClient, until: bigint): Promise<bigint | undefined> {
    const note = await this.newest(member, until);
    if (note === undefined) return undefined;
    return allSegmentsAmong([{ key: String(note['key']), size: Number(note['size']), version: '' }])[0]?.end
      .ts;
  }
}

/**
 * Names each uploaded segment in the oplog. So a standby sees the archive advance without a request to the storage, and a new
 * uploader knows where the archive ends. Notes are only hints: a member checks the storage before it takes over.
 */
export class ProgressNotes {
  /** The last segment that this member has uploaded. */
  ownKey: string | undefined;
  readonly #writer: ArchiveWriter;
  readonly #announcements: Announcements;

  constructor(writer: ArchiveWriter, location: string) {
    this.#writer = writer;
    this.#announcements = new Announcements(location);
  }

  /** Never rejects. */
  async announce(primary: MongoClient, { key, keyId, size, end }: Segment): Promise<void> {
    this.ownKey = key;
    this.#announcements.skipTo(end.ts);
    await append(primary, { archive: this.#announcements.archive, key, keyId, size }, 1);
  }

  /** Passes the newest segment that has been announced since the last call to the writer. Never rejects. */
  async read(member: MongoClient, committed: Position): Promise<void> {
    const note = await this.#announcements.newest(member, committed.ts).catch(() => undefined);
    if (note === undefined || note['key'] === this.ownKey) return;
    const segment = this.#writer.parse({
      key: String(note['key']),
      keyId: String(note['keyId']),
      size: Number(note['size']),
    });
    // Restored data brings back old notes, and the archive has gone on since then.
    if (segment && !isAnotherHistory(segment.end.term, committed.term)) this.#writer.learn([segment]);
  }
}
