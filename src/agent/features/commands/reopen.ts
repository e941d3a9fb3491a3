/** Makes a replica set usable by running clients after its members have switched data directories. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type Db, Long } from 'mongodb';
import { renamedHost } from '../../../base/address.ts';
import { equalValues } from '../../../base/equal.ts';
import { ignoreRefusal } from '../../../driver/command.ts';
import { OPLOG } from '../../../driver/oplog.ts';
import { modesOf, satisfiesMode } from '../../../protocol/databaseSettings.ts';
import type { ReplSetConfig } from '../../../protocol/facts.ts';
import type { CommandOf, CommandOutcome } from '../../../protocol/goalConfig.ts';
import { admin, type CommandContext, done, notPrimary } from '../../core/database/commandContext.ts';
import { internalLogin } from '../../core/database/mongo.ts';

const ELECTION_POLL = 100;
const ELECTION_POLLS = 50;

/**
 * Drivers remember the highest term and config version of a replica set name, and ignore a primary with lower ones
 * until they are restarted. Both are raised to `epoch`. On a secondary, this only removes the members that are gone.
 */
export async function reopenReplicaSet(
  context: CommandContext,
  { remove, epoch }: CommandOf<'reopenReplicaSet'>,
): Promise<CommandOutcome> {
  const db = (): Db => admin(context, internalLogin(context.config));
  await removeMembers(db, remove, context.config.address);
  const refusal = await notPrimary(context);
  if (refusal !== null) return refusal;
  const { config } = await db().command({ replSetGetConfig: 1 });
  if (config.version < epoch) await db().command({ replSetReconfig: { ...config, version: epoch } });
  const hasTerm = async (): Promise<boolean> =>
    (await db().command({ replSetGetStatus: 1 }))['term'] >= epoch;
  if (await hasTerm()) return done();
  // An oplog read carries its sender's term. The primary adopts a higher one, steps down and fails the read.
  const read = { find: OPLOG, limit: 1, term: Long.fromNumber(epoch) };
  await db().client.db('local').command(read).catch(ignoreRefusal);
  for (let i = 0; i < ELECTION_POLLS; i++) {
    await sleep(ELECTION_POLL);
    if (!(await hasTerm())) continue;
    const { isWritablePrimary, primary } = await db().command({ hello: 1 });
    if (isWritablePrimary) return done();
    if (primary === undefined) await db().command({ replSetStepUp: 1 }).catch(ignoreRefusal);
  }
  return { kind: 'unknown', message: 'no primary has been elected in the new term yet' };
}

/**
 * Data that was set aside can list members that have been deleted since, and may have no majority with them. They only
 * lose their votes if a write concern mode needs their tags, because the server refuses to remove a mode that is in use.
 */
async function removeMembers(db: () => Db, hosts: readonly string[], address?: string): Promise<void> {
  const config: ReplSetConfig = (await db().command({ replSetGetConfig: 1 }))['config'];
  // It can also be from before the members left localhost.
  const rows = config.members.map((row) => ({ ...row, host: renamedHost(row.host, address) }));
  const staying = rows.filter(({ host }) => !hosts.includes(host));
  const members = Object.values(modesOf(config.settings)).every((mode) => satisfiesMode(mode, staying))
    ? staying
    : rows.map((row) => (staying.includes(row) ? row : { ...row, votes: 0, priority: 0 }));
  if (!equalValues(members, config.members))
    await db().command({ replSetReconfig: { ...config, members }, force: true });
}
