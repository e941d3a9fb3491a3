/** Saves the abandoned writes from the archive of the directory that the survivors have left. The lost members may never return. */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { MongoClient } from 'mongodb';
import { chainsOf, opTimeOf } from '../../../backup/archive/chains.ts';
import { positionOf, segmentEntries } from '../../../backup/archive/frames.ts';
import { ArchiveKeys } from '../../../backup/archive/keys.ts';
import { directoryOf, type Position, type Segment, segmentsAmong } from '../../../backup/archive/layout.ts';
import { listFiles, type StorageFiles } from '../../../backup/storage/files.ts';
import { withStorageProgress } from '../../../backup/storage/open.ts';
import { asBelayError } from '../../../base/error.ts';
import { Redactor } from '../../../base/redact.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { transactionUntil } from '../../../collections/oplog/live.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import type { OwnerMarker } from '../../../protocol/facts.ts';
import { hasMissedFork, isShared, type SaveAbandonedCommand } from '../../../protocol/fork.ts';
import type { CommandOutcome } from '../../../protocol/goalConfig.ts';
import { storageLocation } from '../../../protocol/storage.ts';
import { PolledWork, type WorkGroup } from '../../../system/work.ts';
import { done } from '../../core/database/commandContext.ts';
import { refusal } from '../../core/database/mongo.ts';
import { preserve, preservedBeside } from '../../core/host/preserved.ts';
import type { Layout } from '../../core/layout.ts';
import { hasEntry } from '../backup/archive/source.ts';
import { Changes } from './changes.ts';
import { saveEntries } from './writes.ts';

const REPLY_WITHIN: Millis = 3 * SECOND;

export interface Survivor {
  readonly client: MongoClient;
  readonly replicaSet: string;
  readonly owner: OwnerMarker;
  readonly paths: ReturnType<Layout['volume']>;
}

/**
 * Yields the archived entries that the survivors lack. The survivors have uploaded to the same
 * directory until they left it, and at first with the same terms as the lost members.
 */
async function* abandonedEntries(
  files: StorageFiles,
  { client, replicaSet }: Survivor,
  { password, ends }: SaveAbandonedCommand,
): AsyncGenerator<RawDocument> {
  const isAbandoned = (position: Position): boolean => isShared(opTimeOf(position), ends) === false;
  const theirs: Segment[] = [];
  for (const segment of segmentsAmong(await listFiles(files, directoryOf(replicaSet)))) {
    const { end } = segment;
    if (!isAbandoned(end) || hasMissedFork(ends[0]?.term ?? 0, Number(end.term))) continue;
    if (!(await hasEntry(client, end))) theirs.push(segment);
  }
  const keys = new ArchiveKeys(replicaSet, password);
  let last = 0n;
  for (const segment of chainsOf(theirs).flat())
    for await (const entry of segmentEntries(files, keys, segment, { ...segment.start })) {
      const position = positionOf(entry);
      if (position.ts <= last || !isAbandoned(position)) continue;
      last = position.ts;
      yield entry;
    }
}

async function save(survivor: Survivor, command: SaveAbandonedCommand, signal: AbortSignal): Promise<true> {
  const {
    paths,
    owner: { clusterUid, member },
  } = survivor;
  const { storage, at } = command;
  const archive = storageLocation(storage);
  if (preservedBeside(paths).some((files) => files.member === member && files.archive === archive))
    return true;
  const staging = join(paths.folder, `abandoned-${crc32(archive)}`);
  await rm(staging, { recursive: true, force: true });
  const sharedPart = async (ts: bigint): Promise<readonly RawDocument[]> =>
    (await Array.fromAsync(transactionUntil(survivor.client, ts))).reverse();
  const summary = await withStorageProgress(storage, signal, (files) => {
    const entries = abandonedEntries(files, survivor, command);
    return saveEntries(staging, { entries, sharedPart }, new Changes({ withDocuments: false }));
  });
  if (summary === null) await rm(staging, { recursive: true });
  else preserve(paths, staging, { kind: 'abandoned', clusterUid, member, at, archive, ...summary });
  return true;
}

export class ArchivedWrites {
  readonly #work: PolledWork<true>;
  readonly #survivor: () => Survivor;
  readonly #saved: () => void;

  constructor(jobs: WorkGroup, survivor: () => Survivor, saved: () => void) {
    this.#work = new PolledWork(jobs, 'abandoned writes');
    this.#survivor = survivor;
    this.#saved = saved;
  }

  async poll(command: SaveAbandonedCommand): Promise<CommandOutcome> {
    try {
      const finished = await this.#work.poll(storageLocation(command.storage), REPLY_WITHIN, (signal) =>
        save(this.#survivor(), command, signal).finally(this.#saved),
      );
      return done(finished ? { finished } : {});
    } catch (error) {
      const message = new Redactor().add(command).message(asBelayError(error).message);
      return { ...refusal(error), message, class: 'transient' };
    }
  }
}
