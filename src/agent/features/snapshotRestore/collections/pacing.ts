/** Finds the readers of a replica set's oplog that a copy must wait for: its secondaries and its archive. */
import type { MongoClient } from 'mongodb';
import type { Bytes } from '../../../../base/units.ts';
import type { DataMember } from '../../../core/database/replicaSetSpace.ts';
import { Announcements } from '../../backup/archive/notes.ts';
import { Backlog } from '../../backup/archive/source.ts';

/** How much of the oplog a reader may lack. At a half, the archive raises an alert. */
const MAX_BACKLOG_SHARE = 1 / 3;

export interface OplogReader {
  /** A secondary's address, or an archive's location. */
  readonly id: string;
  readonly kind: 'secondary' | 'archive';
  /** The timestamp of the last entry that it has. Undefined for an archive that has announced no upload. */
  readonly position: bigint | undefined;
}

interface Archive {
  readonly location: string;
  readonly announcements: Announcements;
  position?: bigint;
}

export class Pacing {
  /** By the reader's id. */
  readonly #backlogs = new Map<string, Backlog>();
  #archive: Archive | undefined;

  /** `until` is the primary's position. */
  async #archiveAt(location: string, primary: MongoClient, until: bigint): Promise<OplogReader> {
    if (this.#archive?.location !== location)
      this.#archive = { location, announcements: new Announcements(location) };
    const archive = this.#archive;
    const end = await archive.announcements.newestEnd(primary, until).catch(() => undefined);
    if (end !== undefined && end > (archive.position ?? 0n)) archive.position = end;
    return { id: location, kind: 'archive', position: archive.position };
  }

  /** Leaves out the members that are down, delayed, too stale or in an initial sync. */
  async readers(
    primary: MongoClient,
    members: readonly DataMember[],
    archive: string | undefined,
  ): Promise<readonly OplogReader[]> {
    const until = members.find(({ state }) => state === 'PRIMARY')?.applied ?? 0n;
    const secondaries = members
      .filter(({ state, isUp, isDelayed }) => state === 'SECONDARY' && isUp && !isDelayed)
      .map(({ host, applied }): OplogReader => ({ id: host, kind: 'secondary', position: applied }));
    return archive === undefined
      ? secondaries
      : [...secondaries, await this.#archiveAt(archive, primary, until)];
  }

  /** The backlog includes the application's writes. */
  async isBehind({ id, position }: OplogReader, primary: MongoClient, oplogBytes: Bytes): Promise<boolean> {
    if (position === undefined) return false;
    const backlog = this.#backlogs.get(id) ?? new Backlog();
    this.#backlogs.set(id, backlog);
    return (await backlog.bytesAfter(primary, position)) > MAX_BACKLOG_SHARE * oplogBytes;
  }
}
