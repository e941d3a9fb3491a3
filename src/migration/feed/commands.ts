/** The commands with which the feeds read a source. */
import type { Document, MongoClient, Timestamp } from 'mongodb';
import { BelayError } from '../../base/error.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { isApplicationDatabase } from '../../collections/namespace.ts';
import { codeOf } from '../../driver/command.ts';
import { hello, run } from '../commands.ts';
import type { FeedSource } from './types.ts';

/** Unauthorized, CommandNotFound, CommandNotSupported, and the code with which Atlas refuses a command. */
const REFUSALS: readonly (number | null)[] = [13, 59, 115, 8000];
const TIME_LIMIT_EXPIRED = 50;
const MAJORITY_WAIT: Millis = 15 * SECOND;

/** A rejection handler for a command that the user may not run, or that the service does not offer. */
export function nullIfRefused(error: unknown): null {
  if (REFUSALS.includes(codeOf(error))) return null;
  throw error;
}

export const NO_MAJORITY = "the source's latest writes have not reached a majority of its members";

/** Calls `read` with the options of a command that waits until a majority has the writes up to `ts`. */
export function afterMajority<T>(ts: Timestamp, read: (options: Document) => Promise<T>): Promise<T> {
  const options = { readConcern: { level: 'majority', afterClusterTime: ts }, maxTimeMS: MAJORITY_WAIT };
  return read(options).catch((error: unknown) => {
    throw codeOf(error) === TIME_LIMIT_EXPIRED ? new BelayError('SourceUnreachable', NO_MAJORITY) : error;
  });
}

/** Calls `read` with the options of a command that waits until a majority has the primary's last write. */
export async function afterLastWrite<T>(
  client: MongoClient,
  read: (ts: Timestamp, options: Document) => Promise<T>,
): Promise<T> {
  const { lastWrite } = await hello(client);
  if (lastWrite === undefined)
    throw new BelayError('SourceUnreachable', 'the source no longer runs as a replica set');
  const { ts } = lastWrite.opTime;
  return afterMajority(ts, (options) => read(ts, options));
}

export async function migratedDatabases({ client, includes }: FeedSource): Promise<string[]> {
  const { databases } = await run(client, { listDatabases: 1, nameOnly: true });
  const names = (databases as Document[]).map(({ name }) => String(name));
  return names.filter((name) => isApplicationDatabase(name) && includes(name));
}
