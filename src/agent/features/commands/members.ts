/** Commands that change a member or its replica set. */

import { isDeepStrictEqual } from 'node:util';
import { BSON, type Db, type Document } from 'mongodb';
import { formatDuration, type Millis, SECOND } from '../../../base/units.ts';
import { codeOf, timeLimit } from '../../../driver/command.ts';
import type { ReplSetConfig } from '../../../protocol/facts.ts';
import type { CommandOf, CommandOutcome } from '../../../protocol/goalConfig.ts';
import { bounded, NoResponse, OBSERVE_TIMEOUT, systemClock } from '../../../system/clock.ts';
import {
  admin,
  type CommandContext,
  type Connection,
  done,
  hello,
} from '../../core/database/commandContext.ts';
import { endpointOf, mayHaveHappened, refusal } from '../../core/database/mongo.ts';
import { whenStale } from '../../core/database/refusals.ts';

/** The outcome of a write that failed. If its reply was lost, `observe` may still find that it took effect. */
export async function afterFailure(
  failure: unknown,
  observe: () => Promise<CommandOutcome | null> = async () => null,
): Promise<CommandOutcome> {
  if (!mayHaveHappened(failure)) return refusal(failure);
  // If the server does not answer now, what happened will show later.
  return (await observe().catch(() => null)) ?? { kind: 'unknown', message: refusal(failure).message };
}

/** Driver documents as plain JSON data; ids and dates stay distinguishable (`{$oid}`), so that a config can go back. */
export const plain = <T>(document: Document): T => BSON.EJSON.serialize(document, { relaxed: true }) as T;

/**
 * Installs this very configuration. One that is installed already is done; after a lost or partial answer the stored one
 * decides (a reconfig that "failed to propagate" is installed). Brings back the term the server gave it: a new primary writes
 * the configuration it had under its own.
 */
export async function reconfig(context: Connection, command: CommandOf<'reconfig'>): Promise<CommandOutcome> {
  const stored = (): Promise<ReplSetConfig | null> =>
    installed(admin(context, command.as), command.config, command.force === true);
  const before = await stored();
  if (before !== null) return done({ already: true, ...termOf(before) });
  context.signal.throwIfAborted();
  const wanted = BSON.EJSON.deserialize(command.config as Document) as Document;
  const { version } = command.config;
  try {
    const force = command.force === true ? { force: true } : {};
    await admin(context, command.as).command({
      replSetReconfig: wanted,
      ...force,
      maxTimeMS: command.maxTimeMillis,
    });
  } catch (failure) {
    const partly = /failed to propagate/.test(refusal(failure).message);
    if (!partly && !mayHaveHappened(failure)) return whenStale(refusal(failure));
    // Where it does not answer now, what happened will show later.
    const after = await stored().catch(() => null);
    return after === null
      ? { kind: 'unknown', message: refusal(failure).message }
      : done({ version, ...termOf(after) });
  }
  return done({ version, ...termOf(await stored().catch(() => null)) });
}

export const termOf = (config: ReplSetConfig | null): { readonly term?: number } =>
  config?.term === undefined ? {} : { term: config.term };

/** The stored one, if it is the wanted one; a forced one gets a version of the server's choice, far above. */
async function installed(db: Db, wanted: ReplSetConfig, forced: boolean): Promise<ReplSetConfig | null> {
  const reply = await db.command({ replSetGetConfig: 1 });
  const config = plain<ReplSetConfig>(reply['config'] as Document);
  return isInstalled(config, wanted, forced) ? config : null;
}

/** Whether the server's configuration is the wanted one. */
export function isInstalled(config: ReplSetConfig, wanted: ReplSetConfig, forced: boolean): boolean {
  const version = forced ? config.version >= wanted.version : config.version === wanted.version;
  return version && isDeepStrictEqual(essence(config), essence(wanted));
}

/** What we decide about members; the server adds defaults and its own counters to the rest. */
const essence = (config: ReplSetConfig): unknown =>
  config.members.map((member) => ({
    _id: member._id,
    host: member.host,
    priority: member.priority,
    votes: member.votes,
    hidden: member.hidden ?? false,
    secondaryDelaySecs: member.secondaryDelaySecs ?? 0,
    tags: member.tags ?? {},
    horizons: member.horizons ?? {},
  }));

/** Null: it does not say. */
export async function leads(context: Connection): Promise<boolean | null> {
  const { isWritablePrimary } = await hello(context);
  return typeof isWritablePrimary === 'boolean' ? isWritablePrimary : null;
}

/** The time for the primary's locks, beyond that for a secondary to catch up. */
const STEP_DOWN_MARGIN: Millis = 3 * SECOND;

/**
 * Steps the primary down. Refuses with `StepDownTimedOut` if the server answers other commands, but
 * not this one. The step-down may still take effect.
 */
export async function sendStepDown(
  primary: Db,
  { forSeconds, catchUpSeconds }: Pick<CommandOf<'stepDown'>, 'forSeconds' | 'catchUpSeconds'>,
): Promise<CommandOutcome> {
  await primary.command({ ping: 1 }, timeLimit(OBSERVE_TIMEOUT));
  const limit = catchUpSeconds * SECOND + STEP_DOWN_MARGIN;
  const reply = primary.command({ replSetStepDown: forSeconds, secondaryCatchUpPeriodSecs: catchUpSeconds });
  try {
    await bounded(systemClock, reply, limit);
    return done();
  } catch (failure) {
    if (!(failure instanceof NoResponse)) throw failure;
    const message = `the primary did not step down within ${formatDuration(limit)}`;
    return { kind: 'refused', code: null, codeName: 'StepDownTimedOut', message, class: 'transient' };
  }
}

/** Hands the primary over. A member that is no primary (any more) is done. Never forced: smart never becomes force. */
export async function stepDown(context: Connection, command: CommandOf<'stepDown'>): Promise<CommandOutcome> {
  if (!(await leads(context))) return done({ already: true });
  try {
    return await sendStepDown(admin(context, command.as), command);
  } catch (failure) {
    if (codeOf(failure) === 10107) return done({ already: true });
    return afterFailure(failure, async () => ((await leads(context)) ? null : done()));
  }
}

/**
 * Raises the feature compatibility version. One that is there already is done; after a lost answer the stored one decides.
 * From 7.0 on the server wants to hear that it is meant.
 */
export async function setFcv(context: CommandContext, command: CommandOf<'setFcv'>): Promise<CommandOutcome> {
  const { version, as } = command;
  const db = admin(context, as);
  // mongos reports the version of its own binary, whatever the cluster has. The command is safe to repeat.
  const readable = context.config.product === 'mongod';
  if (readable && (await hasFcv(db, version))) return done({ already: true });
  const { versionArray } = await db.command({ buildInfo: 1 });
  const confirm = Number((versionArray as readonly number[] | undefined)?.[0]) >= 7 ? { confirm: true } : {};
  context.signal.throwIfAborted();
  try {
    await db.command({
      setFeatureCompatibilityVersion: version,
      ...confirm,
      writeConcern: { w: 'majority' },
    });
    return done({ version });
  } catch (failure) {
    return afterFailure(failure, async () =>
      readable && (await hasFcv(admin(context, as), version)) ? done({ version }) : null,
    );
  }
}

/** An interrupted upgrade leaves a `targetVersion`, and the command must run again. */
async function hasFcv(db: Db, version: string): Promise<boolean> {
  const reply = await db.command({ getParameter: 1, featureCompatibilityVersion: 1 });
  const stored = reply['featureCompatibilityVersion'];
  return stored?.version === version && stored.targetVersion === undefined;
}

/** Resizes this member's oplog. The size is not replicated, survives restarts, and is safe to set twice. */
export async function resizeOplog(
  context: CommandContext,
  { as, sizeMB }: CommandOf<'resizeOplog'>,
): Promise<CommandOutcome> {
  await admin(context, as).command({ replSetResizeOplog: 1, size: sizeMB });
  return done();
}

/**
 * Has the server read its certificate files again (5.0 and later, every kind of process in any state). A bad file is an
 * error and leaves what was served; connections that are open keep theirs.
 */
export async function rotateCertificates(
  context: CommandContext,
  { as }: CommandOf<'rotateCertificates'>,
): Promise<CommandOutcome> {
  context.signal.throwIfAborted();
  // The current certificate may have expired. The port belongs to the member's process, and SCRAM proves both sides.
  const client = context.clients.get({ ...endpointOf(context.config), unverified: true }, as);
  await client.db('admin').command({ rotateCertificates: 1 });
  return done();
}
