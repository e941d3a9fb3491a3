/** Finds where a forced reconfiguration has forked the primary's history, and begins the archive of the new directory before that. */

import type { MongoClient } from 'mongodb';
import { chainsOf, opTimeOf, positionAt } from '../../../../backup/archive/chains.ts';
import { ArchiveKeys } from '../../../../backup/archive/keys.ts';
import { directoryOf, type Position, segmentsAmong } from '../../../../backup/archive/layout.ts';
import { ArchiveWriter } from '../../../../backup/archive/writer.ts';
import { listFiles } from '../../../../backup/storage/files.ts';
import { besideDirectory, withStorage } from '../../../../backup/storage/open.ts';
import type { HistoryLink } from '../../../../protocol/continuation.ts';
import { MAX_TERM_ENDS } from '../../../../protocol/fork.ts';
import type { CommandOf, CommandOutcome, MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import type { OpTime } from '../../../../protocol/oplogRanges.ts';
import { done } from '../../../core/database/commandContext.ts';
import { findBoundary } from './history.ts';
import { appendNote } from './notes.ts';
import { commitPoint, findPosition, hasEntry } from './source.ts';
import { archiveBetween } from './upload.ts';

export interface LinkingMember {
  readonly client: MongoClient;
  readonly config: Pick<MemberGoalConfig, 'replicaSet' | 'role'>;
  readonly signal: AbortSignal;
}

/** Until a write has been committed, the commit point may still be in the previous history. */
export async function newCommitPoint(primary: MongoClient): Promise<Position> {
  if (!(await appendNote(primary))) throw new Error('the primary cannot commit a write');
  return commitPoint(primary);
}

export async function findFork(
  primary: MongoClient,
  { term }: CommandOf<'findFork'>,
): Promise<CommandOutcome> {
  const [until, oldest] = [await newCommitPoint(primary), await findPosition(primary)];
  if (until.term <= term) throw new Error('the primary has not committed a write since its election');
  const ends: OpTime[] = [];
  for (let last = BigInt(term); oldest !== null && oldest.term <= last && ends.length < MAX_TERM_ENDS;) {
    const { before } = await findBoundary(primary, oldest, until, (entry) => entry.term > last);
    ends.push(opTimeOf(before));
    last = before.term - 1n;
  }
  return done({ ends });
}

/** The end of the last segment in the old directory that precedes the fork, and at which no transaction is open. */
async function findJunction(
  { client, config, signal }: LinkingMember,
  { storage, returnsTo, fork }: CommandOf<'linkHistory'>,
  committed: Position,
): Promise<Position | undefined> {
  const limit = fork?.last === undefined ? committed : positionAt(fork.last);
  const listed = await withStorage(besideDirectory(storage, returnsTo), signal, (files) =>
    listFiles(files, directoryOf(config.replicaSet)),
  );
  const [junction] = segmentsAmong(listed)
    .flatMap(({ end, openSince }) => (openSince === undefined ? end : []))
    .filter(({ ts, term }) => ts <= limit.ts && term <= limit.term && ts < committed.ts)
    .sort((a, b) => Number(b.ts - a.ts));
  return junction !== undefined && (await hasEntry(client, junction)) ? junction : undefined;
}

/** The members may already archive to the new directory, and an earlier attempt may have run out of time. */
export async function linkFork(
  member: LinkingMember,
  command: CommandOf<'linkHistory'>,
): Promise<CommandOutcome> {
  const { client, config, signal } = member;
  const committed = await newCommitPoint(client);
  const junction = await findJunction(member, command, committed);
  if (junction === undefined)
    return done({ obstacle: "the survivors' oplog does not reach back to the earlier archive" });
  const writer = new ArchiveWriter(new ArchiveKeys(config.replicaSet, command.password));
  await withStorage(command.storage, signal, async (files) => {
    const chains = chainsOf(await writer.listAll(files));
    const begun = chains.find(([first]) => first!.start.ts <= junction.ts)?.at(-1);
    const [later] = chains.find(([first]) => first!.start.ts > junction.ts) ?? [];
    const upload = {
      writer,
      files,
      member: client,
      sharded: config.role !== 'replicaSet',
      until: later?.start ?? committed,
      readConcern: 'majority',
      peers: () => [],
      uploaded: async () => true,
    } as const;
    await archiveBetween(upload, (begun ?? later)?.timeline ?? 1, begun ?? { end: junction });
  });
  const link: HistoryLink = { last: opTimeOf(junction), first: opTimeOf(junction) };
  return done({ link });
}
