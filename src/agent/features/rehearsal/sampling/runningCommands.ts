/** Samples members whose profiler Belay must not change, by looking at the commands that are running. */

import { setTimeout as sleep } from 'node:timers/promises';
import { BSON, type Document, type MongoClient } from 'mongodb';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import { timeLimit } from '../../../../driver/command.ts';
import type { LiveMember } from '../../profiler/members.ts';
import { askOf, serverState, userDatabases } from '../../profiler/profiler.ts';
import { InsertSampler } from './inserts.ts';
import { EXACT_TYPES, type Sample, type SampleWriter, sampleOf } from './samples.ts';

const READ_LIMIT: Millis = 10 * SECOND;
/** A look takes longer the more connections a member has. The pause after it is at least this many times as long. */
const PAUSE_FACTOR = 4;
const MAX_OPERATIONS = 50;

export const PARTLY_SAMPLED =
  'sampled only inserts and the commands that it saw running; short or rare queries may be untested';
export const WITHOUT_PROFILER = `Belay does not use the profiler of the owner's members, and ${PARTLY_SAMPLED}`;

interface Options {
  readonly durationMillis: Millis;
  readonly perSecond: number;
  readonly primaryOnly?: boolean;
  readonly databases?: readonly string[];
  readonly signal: AbortSignal;
}

/** Returns whether the member was sampled. */
export async function sampleRunningCommands(
  { client }: LiveMember,
  { durationMillis, perSecond, primaryOnly, databases, signal }: Options,
  writer: SampleWriter,
): Promise<boolean> {
  const end = performance.now() + durationMillis;
  const { isPrimary } = await serverState(askOf(client));
  if (primaryOnly && !isPrimary) return false;
  const names = (await userDatabases(askOf(client))).filter((name) => databases?.includes(name) ?? true);
  const inserts = new InsertSampler(client);
  let insertsReadAt = Number.NEGATIVE_INFINITY;
  while (!signal.aborted && !writer.isFull && performance.now() < end) {
    const began = performance.now();
    for (const sample of await runningCommands(client, names)) writer.add(sample);
    const pause = Math.max(SECOND / perSecond, PAUSE_FACTOR * (performance.now() - began));
    if (isPrimary && began - insertsReadAt >= SECOND) {
      insertsReadAt = began;
      for (const insert of await inserts.next(names, Math.ceil(perSecond / 4))) writer.add(insert);
    }
    await sleep(Math.min(pause, Math.max(0, end - performance.now())), undefined, { signal }).catch(() => {});
  }
  return true;
}

async function runningCommands(
  client: MongoClient,
  databases: readonly string[],
): Promise<readonly Sample[]> {
  const pipeline = [
    { $currentOp: { allUsers: true } },
    {
      $match: {
        op: { $in: ['query', 'command', 'update', 'remove'] },
        ns: { $type: 'string' },
        client: { $exists: true },
      },
    },
    { $match: { $expr: { $in: [{ $first: { $split: ['$ns', '.'] } }, databases] } } },
    { $limit: MAX_OPERATIONS },
    { $project: { op: 1, ns: 1, command: 1, appName: 1 } },
  ];
  const options = { ...timeLimit(READ_LIMIT), ...EXACT_TYPES, enableUtf8Validation: false };
  const operations = await client.db('admin').aggregate(pipeline, options).toArray();
  return operations.flatMap((operation) => sampleOfRunning(operation) ?? []);
}

/** A command that still runs does not show whether it finds a document. */
function sampleOfRunning(operation: Document): Sample | null {
  try {
    const sample = sampleOf(splitNamespace(operation['ns'])[0], { ...operation, ts: new Date() });
    return sample && { ...sample, matched: undefined };
  } catch (failure) {
    if (BSON.BSONError.isBSONError(failure)) return null;
    throw failure;
  }
}
