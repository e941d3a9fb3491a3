// @module-tag backup
// @module-tag restore
// @module-tag snapshot
// @module-tag sharding
/** A sharded cluster's snapshot and its restores through the custom resources. The tests build on each other. */

import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { documentOf } from '../support/backups.ts';
import { nextSecond } from '../support/bank.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, type Resource } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { snapshotStorage } from '../support/kubernetes/recovery.ts';
import { startS3, type TestS3 } from '../support/s3.ts';
import { snapshotPolicy } from '../support/snapshotRestores.ts';

const NODE_ADDRESS = '10.244.0.1';
let belay: Installation;
let s3: TestS3;
let client: MongoClient;
let pointInTime: string;

const items = () => client.db('shop').collection<{ _id: number }>('items');
const ids = (): Promise<readonly number[]> =>
  items()
    .find()
    .sort({ _id: 1 })
    .map(({ _id }) => _id)
    .toArray();
const status = (path: string): Promise<string> =>
  belay.kubectl('get', 'mdb/events', `-o=jsonpath={.status.backup.${path}}`);

/** Writes to both shards in one transaction. */
const write = (id: number): Promise<unknown> =>
  client.withSession((session) =>
    session.withTransaction(() => items().insertMany([{ _id: -id }, { _id: id }], { session })),
  );

async function restore(name: string, spec: object): Promise<void> {
  await belay.apply(documentOf('Restore', name, { mongodbResourceRef: { name: 'events' }, ...spec }));
  const ended = async (): Promise<Resource['status'] | false> => {
    const { status } = await belay.get(`restores.belay.dev/${name}`);
    return ['Succeeded', 'Failed'].includes(status?.phase ?? '') && status;
  };
  expect(await until(`restore ${name} to end`, ended, 540_000)).toMatchObject({ phase: 'Succeeded' });
  await belay.phase('mdb/events', 'Running');
}

describe.skipIf(ownCluster() === undefined)('snapshots of a sharded cluster in pods', () => {
  beforeAll(async () => {
    [s3, belay] = await Promise.all([startS3({ address: NODE_ADDRESS }), Installation.create('shardsnap')]);
    await belay.apply(
      ...snapshotStorage(s3),
      mongodb('events', {
        type: 'ShardedCluster',
        shardCount: 2,
        mongodsPerShardCount: 1,
        configServerCount: 1,
        mongosCount: 1,
        ...snapshotPolicy('main', true, '10s'),
      }),
    );
    await belay.phase('mdb/events', 'Running', 540_000);
    client = await belay.connect(await belay.addUser('events'));
    const admin = client.db('admin');
    await admin.command({ enableSharding: 'shop', primaryShard: 'events-0' });
    await admin.command({ shardCollection: 'shop.items', key: { _id: 1 } });
    await admin.command({ moveRange: 'shop.items', min: { _id: 0 }, toShard: 'events-1' });
  });
  beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await belay.diagnostics())));
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('the base backup is a snapshot, and is restored to a point in time', async () => {
    await write(1);
    await until('a snapshot', () => status('lastSnapshot'));
    await nextSecond();
    pointInTime = await nextSecond();
    await write(2);
    const saved = async (): Promise<number> => Date.parse(await status('restorable[*].to'));
    await until('the saved oplog', async () => (await saved()) >= Date.parse(pointInTime));
    await restore('back', { pointInTime });
    expect(await ids()).toEqual([-1, 1]);
  });

  test('the restore is undone', async () => {
    await restore('undo', { undo: 'back' });
    expect(await ids()).toEqual([-2, -1, 1, 2]);
  });

  test('it is restored after a shard has lost its volume', async () => {
    await belay.kubectl('delete', 'pvc/data-events-1-0', 'pod/events-1-0');
    await restore('rebuild', { pointInTime });
    await write(3);
    expect(await ids()).toEqual([-3, -1, 1, 3]);
  });
});
