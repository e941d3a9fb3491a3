import type { CommandOutcome } from '../../../protocol/goalConfig.ts';
import type { ShardRemovalCommand } from '../../../protocol/shardRemoval.ts';
import { readConfig } from '../../core/database/clusterReader.ts';
import { admin, type CommandContext, done } from '../../core/database/commandContext.ts';
import { refusedHere } from '../commands/localRefusals.ts';

/** Before MongoDB 8.3, `removeShard` both starts and commits a removal, so the shard's entry decides whether it is sent. */
export async function changeShard(
  context: CommandContext,
  { as, shard, change, modern }: Extract<ShardRemovalCommand, { kind: 'changeShard' }>,
): Promise<CommandOutcome> {
  const db = admin(context, as);
  const send = (command: string): Promise<unknown> => {
    context.signal.throwIfAborted();
    return db.command({ [command]: shard, writeConcern: { w: 'majority' } });
  };
  const read = async (): Promise<typeof change> => {
    const [entry] = await readConfig(db.client, 'shards', { _id: shard });
    return entry === undefined ? 'remove' : entry['draining'] ? 'drain' : 'keep';
  };
  const before = await read();
  if (before === 'keep' && change === 'drain') await send(modern ? 'startShardDraining' : 'removeShard');
  if (before === 'drain' && change === 'keep' && modern) await send('stopShardDraining');
  if (before === 'drain' && change === 'remove') await send(modern ? 'commitShardRemoval' : 'removeShard');
  const after = await read();
  const state = { keep: 'is not draining', drain: 'is still draining', remove: 'is no longer a shard' }[
    after
  ];
  return after === change ? done() : refusedHere('ShardStateChanged', `${shard} ${state}`, 'transient');
}
