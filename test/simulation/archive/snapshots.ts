/** A snapshot job without contents: its metadata names the entry up to which it has the ledger. */
import { hash } from 'node:crypto';
import type { BackupMember, BackupMethod } from '../../../src/agent/features/backup/method.ts';
import type { JobResult, QueuedJob } from '../../../src/agent/features/backup/queue/queue.ts';
import { writeSnapshotMetadata } from '../../../src/backup/snapshots/metadata.ts';
import { withStorageProgress } from '../../../src/backup/storage/open.ts';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { snapshotBackup } from '../../../src/protocol/backupInfo.ts';
import type { SnapshotJob } from '../../../src/protocol/snapshot.ts';
import { log, sleep, world } from './world.ts';

async function take(
  member: BackupMember,
  { signal, entry }: QueuedJob,
  { name, source, repository }: SnapshotJob,
): Promise<JobResult> {
  const { set, rng, slowSnapshot } = world();
  const [config, startedAt] = [member.config()!, Date.now()];
  const isSlow = 'bucket' in repository.storage && repository.storage.bucket === slowSnapshot?.storage;
  if (isSlow) world().slowSnapshot = undefined;
  log(`takes ${name}${isSlow ? ' slowly' : ''}`);
  for (const end = startedAt + (isSlow ? slowSnapshot.millis : rng.below(10 * SECOND)); Date.now() < end;) {
    await sleep(3 * SECOND, signal);
    if (entry().cancel) return { state: 'cancelled', message: '' };
  }
  if (world().failsSnapshots) throw new Error('restic has failed');
  const server = set.servers.find(({ port }) => port === config.port)!;
  if (!server.isUp) throw new Error('mongod has stopped');
  const { document, term } = server.oplog[server.committed - 1]!;
  const metadata = {
    ...{ name, source, id: hash('sha256', name), path: '/data', startedAt, finishedAt: Date.now() },
    ...{ mongodbVersion: config.version, fcv: '8.0', replicaSet: config.replicaSet, member: config.member },
    ...{ restoredBytes: 1, addedBytes: 1, lockedMillis: 1 },
    lastWrite: { seconds: document['ts'].t, increment: document['ts'].i, term },
  };
  await withStorageProgress(
    repository.storage,
    signal,
    async (files) => {
      for (const key of ['restic/config', `restic/snapshots/${metadata.id}`]) await files.write(key, name);
      await writeSnapshotMetadata(files, metadata);
    },
    MINUTE,
  );
  return { state: 'succeeded', message: '', backup: snapshotBackup(metadata) };
}

export const snapshotMethod = (member: BackupMember): BackupMethod => ({
  run: (_, context, job) => (job.kind === 'snapshot' ? take(member, context, job) : undefined),
  facts: () => ({ agent: 'stopped', message: '', version: null, inventory: null }),
  close: () => {},
});
