/**
 * Ends a member's writes before it shuts down, so that its last upload misses none. A stepdown and a freeze do that while the oplog
 * stays readable, and unlike a write block they leave nothing behind in the data.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Document, MongoClient } from 'mongodb';
import type { Position } from '../../../../backup/archive/layout.ts';
import { endLastSecond } from '../../../../backup/oplog/clusterTime.ts';
import { succeeds } from '../../../../base/attempt.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { codeOf, timeLimit } from '../../../../driver/command.ts';
import { abortable } from '../../../../system/clock.ts';
import { retry } from '../../../../system/retry.ts';
import { appendNote } from './notes.ts';
import { position } from './source.ts';

/** Covers the last upload and the quiesce period. If the agent dies meanwhile, the member can be elected again after this time. */
const UNELECTABLE_SECONDS = 90;
const CATCH_UP_SECONDS = 10;
const FORCED_CATCH_UP_SECONDS = 2;
const COMMAND_LIMIT: Millis = 5 * SECOND;
/** How long to wait for a member that has not answered a command in time. */
const STALL_LIMIT: Millis = 15 * SECOND;
const PROMPT_ANSWER: Millis = 2 * SECOND;
/** A member cannot be frozen while it stands for election. */
const ATTEMPTS = 10;
const ATTEMPT_PAUSE: Millis = 300;
const [PRIMARY, SECONDARY] = [1, 2];

export interface StoppedWrites {
  /** The member's last entry that cannot be rolled back. */
  readonly until: Position;
  /** Which member was primary. */
  readonly primary: 'this member' | 'another member' | 'none';
}

/** How long a member continues before it stops. */
export interface Delays {
  readonly asPrimary: Millis;
  readonly asSecondary: Millis;
}

const run = (client: MongoClient, command: Document, extraSeconds = 0): Promise<Document> =>
  client.db('admin').command(command, timeLimit(COMMAND_LIMIT + extraSeconds * SECOND));

/** The member refuses the login, or belongs to no replica set. Any other error may pass. */
const LASTING_CODES: readonly unknown[] = [13, 18, 76, 93, 94];
const mayPass = (error: unknown): boolean => !LASTING_CODES.includes(codeOf(error));

/** Connects explicitly, because the driver does not do so again after its first attempt has failed. */
const readStatus = (client: MongoClient, signal?: AbortSignal): Promise<Document> =>
  retry(
    { limit: STALL_LIMIT, pause: ATTEMPT_PAUSE, isTemporary: mayPass, ...(signal && { signal }) },
    async () => run(await client.connect(), { replSetGetStatus: 1 }),
  );

/** Whether a member answers promptly, although the agent's monitoring connection is down. */
export const answers = (client: MongoClient): Promise<boolean> => {
  const signal = AbortSignal.timeout(PROMPT_ANSWER);
  return succeeds(abortable(readStatus(client, signal), signal));
};

const hasMemberIn = (status: Document, state: number): boolean =>
  status['members'].some((member: Document) => !member['self'] && member['state'] === state);

/** Returns null for a member that is neither primary nor secondary. */
export async function stopWrites(client: MongoClient, delays: Delays): Promise<StoppedWrites | null> {
  let wasPrimary = false;
  let majorityHasAll = false;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const status = await readStatus(client);
    if (status['myState'] === PRIMARY) {
      if (!wasPrimary) await sleep(delays.asPrimary);
      if (delays.asPrimary > 0) await succeeds(endLastSecond(client));
      wasPrimary = true;
      majorityHasAll = await stepDown(client, status);
    } else if (status['myState'] !== SECONDARY) return null;
    else if (await succeeds(run(client, { replSetFreeze: UNELECTABLE_SECONDS }))) {
      if (!wasPrimary) await sleep(delays.asSecondary);
      return describeEnd(client, wasPrimary, majorityHasAll);
    } else await sleep(ATTEMPT_PAUSE);
  }
  // The member may accept more writes, but those that are committed by now must not be lost with them.
  return describeEnd(client, wasPrimary, false);
}

/** Does not wait for the secondaries, which are stopping too. */
export async function stopWritesAtOnce(client: MongoClient): Promise<StoppedWrites> {
  const wasPrimary = (await readStatus(client))['myState'] === PRIMARY;
  if (wasPrimary) await forceStepDown(client, 0);
  return describeEnd(client, wasPrimary, false);
}

const requestStepDown = (client: MongoClient, seconds: number, force: boolean): Promise<Document> =>
  run(client, { replSetStepDown: UNELECTABLE_SECONDS, secondaryCatchUpPeriodSecs: seconds, force }, seconds);

/**
 * Ignores a refusal or a time-out, because the last writes must be uploaded anyway. A primary that loses its majority steps down
 * by itself, and the error depends on how far that has got.
 */
async function forceStepDown(client: MongoClient, catchUpSeconds: number): Promise<void> {
  await requestStepDown(client, catchUpSeconds, true).catch(() => sleep(ATTEMPT_PAUSE));
}

/** Returns whether a majority has all of the member's entries. */
async function stepDown(client: MongoClient, status: Document): Promise<boolean> {
  await appendNote(client);
  const hasSecondary = hasMemberIn(status, SECONDARY);
  // Only a stepdown without `force` hands over to a secondary at once.
  if (hasSecondary && (await succeeds(requestStepDown(client, CATCH_UP_SECONDS, false)))) return true;
  await forceStepDown(client, hasSecondary ? FORCED_CATCH_UP_SECONDS : 0);
  return false;
}

/** The commit point stops with the stepdown, and may precede the last writes that were acknowledged with `w: 1`. */
async function describeEnd(
  client: MongoClient,
  wasPrimary: boolean,
  majorityHasAll: boolean,
): Promise<StoppedWrites> {
  const status = await readStatus(client);
  const primary = wasPrimary ? 'this member' : hasMemberIn(status, PRIMARY) ? 'another member' : 'none';
  const { appliedOpTime, lastCommittedOpTime } = status['optimes'];
  const isOnlyVoter = wasPrimary && status['votingMembersCount'] === 1;
  const isFinal = majorityHasAll || (isOnlyVoter && (await succeeds(run(client, { fsync: 1 }))));
  return { primary, until: position(isFinal ? appliedOpTime : lastCommittedOpTime) };
}
