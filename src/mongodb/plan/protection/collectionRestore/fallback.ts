/** Chooses the storage that the job of a collection restore reads. */
import type { RecoveryReport } from '../../../../protocol/recovery.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { withChosenSource } from '../restore/fallback.ts';
import { reportOf, sourceOf } from './checks.ts';
import type { ActiveCollectionRestore, CollectionRequest } from './types.ts';

const DAMAGE = ['BackupUnusable', 'RepositoryDamaged', 'OplogDamaged', 'OplogMissing'];

/** A job finds damage before it changes a collection. Its agent runs it again only once it has been removed. */
export const hasFoundDamage = (report: RecoveryReport | undefined): boolean =>
  report?.fault === 'source' && DAMAGE.includes(report.cause?.code ?? '');

/** A job keeps its source until it is interrupted, so that its result names the storage that it has read. */
export function withJobSource({ state, all }: PlannerInput, request: CollectionRequest): CollectionRequest {
  const active = state.collectionRestore?.active;
  if (active?.uid !== request.uid) return withChosenSource(request);
  const view = all.find(({ member }) => member.name === active.member);
  const report = reportOf(view, active.uid);
  const isKept = report !== undefined && report.fault !== 'transient';
  return withChosenSource(request, { ...active.source, failed: active.damaged ?? [], isKept });
}

/** Takes a job that has found damage, or has given up on a download, from its member, to run it on another storage. Null if no storage is left. */
export function withNextStorage(
  { observed }: PlannerInput,
  active: ActiveCollectionRestore,
  report: RecoveryReport | undefined,
  hasGivenUp: boolean,
): ActiveCollectionRestore | null {
  const { backup, storage } = active.source ?? {};
  const isUnreadable =
    hasGivenUp && report?.fault === 'transient' && ['files', 'oplog'].includes(report.stage);
  if (!backup || !storage || !report || !(isUnreadable || hasFoundDamage(report))) return null;
  const damaged = [
    ...(active.damaged ?? []),
    { backup, storage, message: report.message, cause: report.cause },
  ];
  const request = observed.collectionRestores?.find(({ uid }) => uid === active.uid);
  const next = request && sourceOf(withChosenSource(request, { backup, failed: damaged }));
  const hasOther = next && damaged.every((each) => each.storage !== next.storage);
  return hasOther ? { ...active, damaged, member: null } : null;
}
