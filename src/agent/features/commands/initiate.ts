/** `replSetInitiate`, once in a set's life. */

import { BSON, type Document } from 'mongodb';
import { codeOf } from '../../../driver/command.ts';
import type { ReplSetConfig } from '../../../protocol/facts.ts';
import type { CommandOutcome } from '../../../protocol/goalConfig.ts';
import { admin, type CommandContext, done, hello } from '../../core/database/commandContext.ts';
import { internalLogin } from '../../core/database/mongo.ts';
import { probe } from '../../core/database/peers.ts';
import { refused } from '../../core/database/refusals.ts';
import { afterFailure } from './members.ts';

const ALREADY_INITIALIZED = 23;

/**
 * Initiates the set with all its members at once. A set that exists with these members is done, one with
 * others is reported and left alone. Before anything is sent every member must be reachable by its name: the
 * server itself would wait half a minute for its own name and then leave it unclear who was missing.
 */
export async function initiate(context: CommandContext, config: ReplSetConfig): Promise<CommandOutcome> {
  const existing = judge(await hello(context), config);
  if (existing) return existing;
  const answers = await Promise.all(config.members.map(({ host }) => probe(host)));
  const unreachable = answers.find((answer) => answer !== null);
  if (unreachable !== undefined) return refused(74, 'NodeNotFound', unreachable);
  try {
    const wanted = BSON.EJSON.deserialize(config as Document) as Document;
    // The users of a standalone server have closed the localhost exception.
    const login = context.config.standalone ? internalLogin(context.config) : null;
    await admin(context, login).command({ replSetInitiate: wanted });
    return done({ initiated: true });
  } catch (failure) {
    const observe = async (): Promise<CommandOutcome | null> => judge(await hello(context), config);
    if (codeOf(failure) !== ALREADY_INITIALIZED) return afterFailure(failure, observe);
    // The code also means that another initiation is running. Then no configuration shows yet.
    const seen = await observe().catch(() => null);
    return seen ?? refused(109, 'ConfigurationInProgress', 'another replSetInitiate is in progress');
  }
}

/** Null: not a member of any set yet. */
function judge(reply: Document, config: ReplSetConfig): CommandOutcome | null {
  const setName = reply['setName'];
  if (typeof setName !== 'string') return null;
  const shown = hostsOf(reply);
  const wanted = new Set(config.members.filter((member) => !member.hidden).map((member) => member.host));
  const same =
    setName === config._id && [...wanted].every((host) => shown.has(host)) && shown.size === wanted.size;
  if (same) return done({ initiated: false, already: true });
  const message = `already initialized as ${setName} with ${[...shown].sort().join(', ')}`;
  return refused(ALREADY_INITIALIZED, 'AlreadyInitialized', message);
}

/** Members a hello lists: hidden and delayed ones are in none of these. */
function hostsOf(reply: Document): ReadonlySet<string> {
  const lists = [reply['hosts'], reply['passives'], reply['arbiters']];
  return new Set(lists.flatMap((list) => (Array.isArray(list) ? list.map(String) : [])));
}
