/** Effects that start and remove the agents' jobs for a snapshot restore. */

import { BelayError, check } from '../../../../../base/error.ts';
import { definedFields } from '../../../../../base/records.ts';
import type { StoredObject } from '../../../../../engine/store.ts';
import { readProblemOf } from '../../../../../model/kinds/storageTypes.ts';
import { JOURNAL_COMPRESSOR } from '../../../../../model/mongodb/serverOptions.ts';
import type { RecoveryJob, RecoverySource } from '../../../../../protocol/recovery.ts';
import { isSnapshotName } from '../../../../../protocol/snapshot.ts';
import type { MemberState } from '../../../../plan/core/types.ts';
import { isDoubted } from '../../../../plan/protection/drill/allFiles.ts';
import { hasEnded } from '../../../../plan/protection/drill/plan.ts';
import {
  clusterSeedOf,
  preparedDirectory,
} from '../../../../plan/protection/restore/snapshots/preparation.ts';
import {
  filesNameOf,
  replayTargetOf,
  type SourceSet,
  sourceSetOf,
  startOf,
} from '../../../../plan/protection/restore/source.ts';
import type { PreparationStep, RestoreSource } from '../../../../plan/protection/restore/types.ts';
import { command } from '../../../core/commands.ts';
import type { Effect } from '../../../core/effect.ts';
import { type EffectTable, failed, member as memberNamed, type Work } from '../../../core/work.ts';
import { keyCopiesFor } from '../../backup/storage/keyCopies.ts';
import { storageHosts } from '../../backup/storage/storageHosts.ts';
import { succeeded } from '../../backup/storage/storages.ts';
import { NOT_RESTORABLE, sourceStorageOf } from '../stage.ts';

/** Recovery reads the snapshot's journal. Once it has ended, a member may use another compressor. */
function journalOption({ settings }: RestoreSource, set: SourceSet): Readonly<Record<string, string>> {
  const recorded = settings?.replicaSets.find(({ name }) => name === set.name);
  return recorded === undefined
    ? {}
    : { [JOURNAL_COMPRESSOR]: String(recorded.options[JOURNAL_COMPRESSOR] ?? 'snappy') };
}

/** The other archives that a restore may read, without the storages that are known not to work. */
async function otherArchivesOf(
  { storages, informer }: Work,
  { namespace, prefix, otherArchives = [] }: RestoreSource,
): Promise<Pick<RecoverySource, 'otherArchives'>> {
  const resolved = await Promise.all(
    otherArchives
      .filter((name) => !readProblemOf(informer.get({ kind: 'BackupStorage', namespace, name })))
      .map((name) => storages.resolveRepository(namespace, name, prefix).catch(() => null)),
  );
  const usable = resolved.filter((each) => each !== null);
  return usable.length === 0 ? {} : { otherArchives: usable };
}

function keyCopiesOf(
  work: Work,
  { namespace, name }: RestoreSource,
): Promise<Pick<RecoverySource, 'keyCopies'>> {
  const backup = work.informer.get({ kind: 'Backup', namespace, name });
  return keyCopiesFor(work, backup === null ? [] : [backup], 'restore');
}

/** Throws StorageNotFound or SecretMissing. */
export async function recoverySource(
  work: Work,
  source: RestoreSource,
  set: SourceSet | undefined,
): Promise<RecoverySource> {
  const { namespace, storage, prefix, snapshot } = source;
  check(snapshot !== undefined && set !== undefined, 'restore', 'a recovery job needs a snapshot');
  return {
    ...(await work.storages.resolveRepository(namespace, storage, prefix)),
    ...(await otherArchivesOf(work, source)),
    ...(await keyCopiesOf(work, source)),
    snapshot: (set.part ?? snapshot).id,
    ...(isSnapshotName(filesNameOf(source)) && { name: filesNameOf(source) }),
    replicaSet: set.name,
    restoreTo: startOf(source).time,
    ...(set.fileLayout && { fileLayout: { ...set.fileLayout, ...journalOption(source, set) } }),
    ...(source.continuous && { continuous: true }),
    ...(set.part && { oplog: set.part.oplog }),
  };
}

/** Why the restore must not skip the oplog's file; undefined if it may. */
function allFilesReasonOf(
  { informer, object }: Work,
  { namespace, name }: RestoreSource,
): string | undefined {
  if (isDoubted(informer.get({ kind: 'Backup', namespace, name })?.status ?? {}))
    return 'the snapshot is marked as damaged or suspect';
  const isOwnDrill = ({ metadata, status }: StoredObject<'RestoreDrill'>): boolean =>
    metadata.namespace === object.metadata.namespace &&
    status?.scratch === object.metadata.name &&
    !hasEnded(status);
  const drill = informer.all('RestoreDrill').find(isOwnDrill);
  return drill?.status?.allFiles ? 'the drill tests every file' : undefined;
}

async function jobOf(work: Work, target: MemberState): Promise<RecoveryJob> {
  const preparation = work.state.restore?.preparation;
  check(preparation?.request.source != null, 'restore', 'this step needs a preparation');
  const { request, epoch, startedAt, checkOnly } = preparation;
  const { source } = preparation.request;
  const recovery = {
    source: await recoverySource(work, source, sourceSetOf(source, target)),
    ...replayTargetOf(request),
    ...(request.skipChecks && { skipChecks: true }),
  };
  if (checkOnly) return { kind: 'check', ...recovery };
  const config = preparation.shards?.find(({ _id }) => _id === target.replicaSet) ?? preparation.config;
  const cluster = clusterSeedOf(work, preparation);
  const seed = { config, term: epoch, at: startedAt, ...(cluster && { cluster }) };
  const allFilesReason = allFilesReasonOf(work, source);
  const directory = preparedDirectory(preparation);
  const { transform } = request;
  return { kind: 'directory', ...recovery, directory, seed, ...definedFields({ allFilesReason, transform }) };
}

/** A missing storage or secret fails the step permanently. */
export async function startRecovery(
  work: Work,
  member: string,
  requestId: string,
  create: () => Promise<RecoveryJob>,
): Promise<Effect> {
  try {
    const job = await create();
    return await command(work, member, { kind: 'startRecovery', requestId, job });
  } catch (failure) {
    if (!(failure instanceof BelayError && ['SecretMissing', 'StorageNotFound'].includes(failure.code)))
      throw failure;
    return failed(failure.code, failure.message, 'never');
  }
}

export const PREPARATION_EFFECTS: EffectTable<PreparationStep> = {
  prepareData: (work, { member, requestId }) =>
    startRecovery(work, member, requestId, () => jobOf(work, memberNamed(work, member))),
  cancelPreparation: (work, { member, requestId }) =>
    command(work, member, { kind: 'cancelRecovery', requestId }),
};

/** A listing with the password finds the files that the snapshot's repository lacks. */
export async function checkSnapshot(work: Work, source: RestoreSource): Promise<void> {
  const { storages, state } = work;
  const storage = await sourceStorageOf(work, source);
  const snapshots = await storages.snapshotAccess(source.namespace, source.storage);
  const { found } = succeeded(
    await storages.run(
      { kind: 'list', storage, snapshots, ...(await keyCopiesOf(work, source)) },
      storageHosts({ state }),
    ),
  );
  const listed = found.flatMap(({ backups }) => backups).find(({ name }) => name === filesNameOf(source));
  const problem = listed === undefined ? 'it is not on its storage' : listed.problem;
  if (problem) throw new BelayError(NOT_RESTORABLE, `snapshot ${source.name}: ${problem}`);
}
