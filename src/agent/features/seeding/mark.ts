/** Proves that a member replicates. It logs in as a member, because old files have old passwords. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Document } from 'mongodb';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { CommandOutcome } from '../../../protocol/goalConfig.ts';
import { type CommandContext, done, hello } from '../../core/database/commandContext.ts';
import { internalLogin, memberEndpoint, refusal } from '../../core/database/mongo.ts';
import { refusedHere } from '../commands/localRefusals.ts';

const PATIENCE: Millis = 5 * SECOND;
const POLL: Millis = 100;
const NOTE = { appendOplogNote: 1, data: { msg: 'a seeded member has joined' }, writeConcern: { w: 1 } };

export function markOplog({ config, clients }: CommandContext, primary: string): Promise<CommandOutcome> {
  const write = (attempt: number): Promise<Document> =>
    clients.get(memberEndpoint(config, primary), internalLogin(config, attempt)).db('admin').command(NOTE);
  return write(0)
    .catch(() => write(1))
    .then(
      ({ operationTime }) => done({ mark: String(operationTime.toBigInt()) }),
      (error: unknown) => ({ ...refusal(error), class: 'transient' }),
    );
}

/** If the mark itself was rolled back, a later write proves as much. */
export async function awaitMark(context: CommandContext, mark: string): Promise<CommandOutcome> {
  for (let waited = 0; waited < PATIENCE; waited += POLL) {
    const { secondary, lastWrite } = await hello(context);
    if (secondary === true && lastWrite?.opTime.ts.toBigInt() >= BigInt(mark)) return done();
    await sleep(POLL);
  }
  return refusedHere(
    'NotCaughtUp',
    'the member has applied no write that was made after it joined',
    'transient',
  );
}
