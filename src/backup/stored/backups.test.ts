import { Long, Timestamp } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { SECOND } from '../../base/units.ts';
import { RawDocument } from '../../collections/rawDocument.ts';
import { writeSnapshotMetadata } from '../snapshots/metadata.ts';
import { directoryFiles, type StorageFiles } from '../storage/files.ts';
import { listBackups } from './backups.ts';

const ID = 'a'.repeat(64);

const entry = (t: number, fields: object = { op: 'n' }): Buffer =>
  RawDocument.from({ ...fields, ts: new Timestamp({ t, i: 1 }), t: Long.ONE }).bytes;
const insert = (t: number, ns: string, o: object): Buffer => entry(t, { op: 'i', ns, o });

const saveOplog = (files: StorageFiles, rs: string, from: number, ...entries: Buffer[]): Promise<void> =>
  files.write(
    `pbmPitr/${rs}/19700101/197001010000${from}-1.19700101000059-1.oplog`,
    Buffer.concat([entry(from), ...entries, entry(59)]),
  );

function saveSnapshot(files: StorageFiles, second: number, sets: readonly string[]): Promise<void> {
  const part = {
    ...{ id: ID, path: '/data', replicaSet: 'cfg', member: '', mongodbVersion: '8.3.7', fcv: '8.3' },
    ...{ restoredBytes: 0, addedBytes: 0, lockedMillis: 0 },
    lastWrite: { seconds: second, increment: 1, term: 1 },
  };
  const parts = sets.map((replicaSet) => ({ ...part, replicaSet, oplogId: ID, fileLayout: {} }));
  return writeSnapshotMetadata(files, {
    ...part,
    name: `snapshot-${second}`,
    source: { uid: 'u', name: 'events', type: 'ShardedCluster', fileLayout: {} },
    startedAt: second * SECOND,
    finishedAt: second * SECOND,
    cluster: { restoreTo: second * SECOND, parts },
  });
}

test.each([
  [22, 'a shard was added', []],
  [
    20,
    'a shard was being added',
    [insert(20, 'config.system.sharding_ddl_coordinators', { _id: { operationType: 'addShard' } })],
  ],
])(
  'a snapshot from before a new shard keeps its range until second %i: %s',
  async (end, endReason, before) => {
    const directory = scratch();
    onTestFinished(() => directory.remove());
    const files = directoryFiles(directory.path, new AbortController().signal);
    for (const key of ['restic/config', `restic/snapshots/${ID}`]) await files.write(key, 'x');
    await saveOplog(files, 'cfg', 10, ...before, insert(22, 'config.shards', { _id: 's1' }));
    await saveOplog(files, 's0', 10);
    // An earlier shard of this name.
    await files.write(
      'pbmPitr/s1/19700101/19700101000001-1.19700101000005-1.oplog',
      Buffer.concat([entry(1), entry(5)]),
    );
    await saveOplog(files, 's1', 30);
    await saveSnapshot(files, 12, ['cfg', 's0']);
    await saveSnapshot(files, 40, ['cfg', 's0', 's1']);
    const { ranges = [], earlierTopologies } = (await listBackups(files))[0] ?? {};
    expect([earlierTopologies?.['cfg,s0']?.ranges[0], ranges.at(-1)]).toEqual([
      { start: 10 * SECOND, end: end * SECOND, endReason, endCode: expect.any(String) },
      { start: 30 * SECOND, end: 59 * SECOND },
    ]);
  },
);
