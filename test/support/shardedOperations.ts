/** Operations that the workload runs only on a sharded cluster. */
import { MaxKey, MinKey } from 'mongodb';
import {
  index,
  insert,
  namespace,
  type Operation,
  type Operations,
  type Target,
  transaction,
} from '../../src/selftest/operations.ts';

/** The shard that is not the primary shard of the target's database. */
async function otherShard({ db }: Target, database = db.databaseName): Promise<unknown> {
  const config = db.client.db('config');
  const entry = await config
    .collection<{ _id: string; primary: string }>('databases')
    .findOne({ _id: database });
  return (await config.collection('shards').distinct('_id')).find((id) => String(id) !== entry?.primary);
}

/** Runs `work` on a new collection with two chunks. */
const onSharded =
  (work: (t: Target, ns: string) => Promise<unknown>): Operation =>
  async (target) => {
    const t = { ...target, name: target.fresh };
    await t.admin({ shardCollection: namespace(t), key: { group: 1 } });
    await t.run(insert(t, 12));
    await t.admin({ split: namespace(t), middle: { group: 1 } });
    await work(t, namespace(t));
  };

export const SHARDED_OPERATIONS: Operations = {
  'shardCollection hashed': async (t) => {
    await t.admin({ shardCollection: namespace(t, t.fresh), key: { _id: 'hashed' } });
    await transaction(t, (session) =>
      t.db.collection(t.fresh).insertMany(insert(t, 20)['documents'], { session }),
    );
  },
  'moveChunk and a new shard key value': onSharded(async (t, ns) => {
    await t.admin({ moveChunk: ns, find: { group: 1 }, to: await otherShard(t) });
    await t.db.collection(t.name).updateOne({ group: 0 }, { $set: { group: 2 } });
  }),
  moveRange: onSharded(async (t, ns) =>
    t.admin({ moveRange: ns, min: { group: 2 }, toShard: await otherShard(t) }),
  ),
  mergeChunks: onSharded((t, ns) =>
    t.admin({ mergeChunks: ns, bounds: [{ group: new MinKey() }, { group: new MaxKey() }] }),
  ),
  refineCollectionShardKey: onSharded(async (t, ns) => {
    await t.run(index(t, { key: { group: 1, serial: 1 } }));
    await t.admin({ refineCollectionShardKey: ns, key: { group: 1, serial: 1 } });
  }),
  'renameCollection sharded': onSharded((t, ns) => t.admin({ renameCollection: ns, to: `${ns}-renamed` })),
  movePrimary: async (t) => {
    await t.db.client.db('moving').collection(t.fresh).insertOne(t.document());
    await t.admin({ movePrimary: 'moving', to: await otherShard(t, 'moving') });
  },
};
