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
  // If the server does not answer now, the outcome is unknown. A later observation of the member shows it.
  return (await observe().catch(() => null)) ?? { kind: 'unknown', message: refusal(failure).message };
}

/** Converts a document of the driver to Extended JSON. Ids and dates keep their types, so a config can be sent to the server again. */
export const plain = <T>(document: Document): T => BSON.EJSON.serialize(document, { relaxed: true }) as T;

/**
 * Installs a replica set configuration, unless the server has it already. After a lost reply or the error "failed to propagate",
 * the server may have installed it anyway, so the stored configuration decides the outcome. The result has the configuration's
 * term, because the server sets that itself: each new primary stores the current configuration again under its own term.
 */
export async function reconfig(context: Connection, command: CommandOf<'reconfig'>): Promise<CommandOutcome> {
  const stored = (): Promise<ReplSetConfig | null> =>
    readIfInstalled(admin(context, command.as), command.config, command.force === true);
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
    // If the server does not answer now, the outcome is unknown. A later observation of the member shows it.
    const after = await stored().catch(() => null);
    return after === null
      ? { kind: 'unknown', message: refusal(failure).message }
      : done({ version, ...termOf(after) });
  }
  return done({ version, ...termOf(await stored().catch(() => null)) });
}

export const termOf = (config: ReplSetConfig | null): { readonly term?: number } =>
  config?.term === undefined ? {} : { term: config.term };

/** Reads the server's configuration, and returns it if it is the wanted one. */
async function readIfInstalled(
  db: Db,
  wanted: ReplSetConfig,
  forced: boolean,
): Promise<ReplSetConfig | null> {
  const reply = await db.command({ replSetGetConfig: 1 });
  const config = plain<ReplSetConfig>(reply['config'] as Document);
  return isInstalled(config, wanted, forced) ? config : null;
}

/** Whether the server's configuration is the wanted one. A forced one may have any higher version, because the server adds a random number. */
export function isInstalled(config: ReplSetConfig, wanted: ReplSetConfig, forced: boolean): boolean {
  const version = forced ? config.version >= wanted.version : config.version === wanted.version;
  return version && isDeepStrictEqual(managedMemberFields(config), managedMemberFields(wanted));
}

/** The fields of each member that Belay sets. The other fields cannot be compared, because the server adds defaults and counters to them. */
const managedMemberFields = (config: ReplSetConfig): unknown =>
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

/** Whether the member is a primary that accepts writes. Returns null if its reply to `hello` lacks that field. */
export async function isWritablePrimary(context: Connection): Promise<boolean | null> {
  const { isWritablePrimary: answer } = await hello(context);
  return typeof answer === 'boolean' ? answer : null;
}

/** The time that a primary gets to acquire its locks for a step-down, in addition to the time for a secondary to catch up. */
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

/**
 * Steps the primary down, and succeeds at once if the member is not primary. The command is never sent with `force`, even after
 * a failure, because a forced step-down does not wait for a secondary to catch up, and the newest writes could be rolled back.
 */
export async function stepDown(context: Connection, command: CommandOf<'stepDown'>): Promise<CommandOutcome> {
  if (!(await isWritablePrimary(context))) return done({ already: true });
  try {
    return await sendStepDown(admin(context, command.as), command);
  } catch (failure) {
    if (codeOf(failure) === 10107) return done({ already: true });
    return afterFailure(failure, async () => ((await isWritablePrimary(context)) ? null : done()));
  }
}

/**
 * Sets the feature compatibility version, unless the server has it already. After a lost reply, the stored version decides
 * the outcome. From 7.0, MongoDB refuses the command without `confirm: true`.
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
 * Makes the server read its certificate files again. From 5.0, every kind of process can do that in any state. If a file is
 * invalid, the command fails and the server keeps its previous certificate. Open connections are not affected.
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
