/** What the proofs of snapshots say about the backups. The folder `proof` runs them. */

import type { Millis } from '../../../../../base/units.ts';
import type { Proof } from '../../../../../model/kinds/proof.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { BackupRequest, BackupStatus } from '../types.ts';
import { dependentsOf } from './needs.ts';
import { timeOf } from './restorePoints.ts';

type Backups = readonly BackupRequest[];

export const areProofsOff = ({ desired }: PlannerInput): boolean => desired.backup?.proof?.enabled === false;

export const hasFailedProof = ({ proof }: Partial<BackupStatus>): boolean => proof?.state === 'Failed';

/** Whether a backup has its files, no known problem and no failed proof. Only then is its range offered. */
export const isSound = (status: Partial<BackupStatus>): boolean =>
  status.state === 'Succeeded' && status.problem === undefined && !hasFailedProof(status);

/** A proof or a drill has restored from it, as far as the limit of proofs allows. */
export const isProven = ({ status, validated }: BackupRequest): boolean =>
  (status.proof !== undefined || validated === true) && !hasFailedProof(status);

/** The times until which proofs have replayed all oplog after a snapshot, oldest first. */
export const provenTimesOf = ({ proof }: Partial<BackupStatus>): readonly Millis[] =>
  proof?.provenTimes?.map(timeOf) ?? [];

/** The end of a snapshot's proven path: its own time, or the last one until which a proof has replayed its oplog. */
export const provenUntil = (status: Partial<BackupStatus>): Millis =>
  (hasFailedProof(status) ? undefined : provenTimesOf(status).at(-1)) ?? timeOf(status.restoreTo);

/** If a proof has read all oplog and failed to replay it: the time that an earlier proof has reached, which stays restorable. */
export const replayableUntil = (status: Partial<BackupStatus>): Millis | undefined =>
  status.proof?.cause === 'Oplog' && status.proof.wholeOplog?.readMillis !== undefined
    ? provenTimesOf(status).at(-1)
    : undefined;

/** Adds the result that the object does not show yet. */
export function withProof(input: PlannerInput, backup: BackupRequest): BackupRequest {
  const { proof: shown, ...status } = backup.status;
  const proof = input.state.proofs?.results.find(({ uid }) => uid === backup.uid)?.proof ?? shown;
  if (proof === undefined) return backup;
  if (areProofsOff(input)) return { ...backup, status };
  if (!backup.validated || proof.cause !== 'Snapshot') return { ...backup, status: { ...status, proof } };
  const { cause: _, failingSince: __, ...fields } = proof;
  const message = 'a drill has restored the whole snapshot, although the proof of a part failed';
  return { ...backup, status: { ...status, proof: { ...fields, state: 'Proven', message } } };
}

/** For each storage, the newest snapshot that has a result, if that is a failure. `backups` are ordered by the time of their data. */
export function currentFailures(backups: Backups): Backups {
  const newest = new Map(backups.flatMap((each) => (each.status.proof ? [[each.status.storage, each]] : [])));
  return [...newest.values()].filter(({ status }) => hasFailedProof(status));
}

/** The snapshots and continuations that would fail a restore, whatever its time. A fault of the setup concerns all on that storage. */
export function unrestorable(backups: Backups): ReadonlySet<BackupRequest> {
  const storages = currentFailures(backups).flatMap(({ status }) =>
    status.proof?.cause === 'Setup' ? status.storage : [],
  );
  const failing = backups.filter(
    ({ status }) =>
      (hasFailedProof(status) && status.proof?.cause !== 'Oplog') ||
      (status.snapshot !== undefined && storages.includes(status.storage)),
  );
  return new Set([...failing, ...dependentsOf(failing, backups)]);
}

/** The first of the `failed` backups from this one on whose oplog could not be replayed. This one's range has the same entries. */
export const failedReplayAfter = (failed: Backups, { status }: BackupRequest): BackupRequest | undefined =>
  failed.find(
    ({ status: other }) =>
      other.proof?.cause === 'Oplog' &&
      other.storage === status.storage &&
      other.continuous === status.continuous &&
      timeOf(other.restoreTo) >= timeOf(status.restoreTo),
  );

/** The last proven snapshot, if a later one that is not proven could replace it. */
export function provenPredecessor(backups: Backups): BackupRequest | undefined {
  const snapshots = backups.filter(({ status }) => status.snapshot !== undefined);
  const proven = snapshots.findLast(isProven);
  return proven === snapshots.at(-1) ? undefined : proven;
}

const CONSEQUENCES: Readonly<Record<NonNullable<Proof['cause']>, string>> = {
  Setup: 'no snapshot of its storage restores with the current build, options and keys',
  Damage: 'its files are damaged',
  Snapshot: 'it does not restore',
  Oplog: 'the oplog after it cannot be replayed',
};

/** Empty unless the backup's proof has failed. */
export const proofWarnings = ({ name, status: { proof } }: BackupRequest): readonly string[] =>
  proof?.cause === undefined
    ? []
    : [`the proof of snapshot ${name} found that ${CONSEQUENCES[proof.cause]}: ${proof.message}`];
