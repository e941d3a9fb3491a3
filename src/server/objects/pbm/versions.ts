/** Refuses backups and restores that the database's running PBM could not restore. Agents check again before each job. */

import type { Problem } from '../../../base/error.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../../engine/store.ts';
import type { BelayObject, MongoDBSpec } from '../../../model/index.ts';
import { backupKinds, pbmRefusal } from '../../../model/mongodb/pbm/support.ts';
import { backupKeyOf } from '../../../mongodb/effects/protection/restore/objects.ts';
import { pbmPolicyRefusal, runningPbm } from '../../../mongodb/plan/protection/backup/pbm/agents.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';
import type { ApiDeps } from '../../deps.ts';

type Deps = Pick<ApiDeps, 'store' | 'agents'>;

const membersOf = ({ agents }: Deps, { status }: StoredObject): Parameters<typeof runningPbm>[0] =>
  (knownStatus(status)?.members ?? []).map(({ hostName: host = '', serviceId = '' }) => ({
    facts: agents.member({ host, serviceId })?.facts ?? null,
  }));

export async function pbmProblems(
  deps: Deps,
  { namespace }: ObjectKey,
  { kind, spec }: BelayObject,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  if (current !== null)
    return kind === 'MongoDB' && isKind(current, kind) ? policyProblems(deps, spec, current) : [];
  if (kind !== 'Backup' && (kind !== 'Restore' || spec.pointInTime === undefined)) return [];
  const toTime = kind === 'Restore';
  // mongod itself replays the oplog after a snapshot.
  const backup = kind === 'Restore' ? await deps.store.get(backupKeyOf(namespace, spec)) : null;
  if (backup?.spec.type === 'snapshot') return [];
  const { name } = spec.mongodbResourceRef;
  const database = await deps.store.get({ kind: 'MongoDB', namespace, name });
  if (database === null) return [];
  const message = pbmRefusal(
    runningPbm(membersOf(deps, database)),
    database.spec.version,
    backupKinds(kind === 'Backup' && spec.type === 'physical', toTime),
  );
  return message === null ? [] : [{ path: toTime ? 'spec.pointInTime' : 'spec.type', message }];
}

/** A problem that the stored spec already has does not stand in the way of other changes. */
function policyProblems(deps: Deps, spec: MongoDBSpec, current: StoredObject<'MongoDB'>): readonly Problem[] {
  if (spec.backup?.enabled !== true) return [];
  const all = membersOf(deps, current);
  const refusal = (of: MongoDBSpec): string | null =>
    pbmPolicyRefusal({ desired: desiredFrom({ metadata: current.metadata, spec: of }), all });
  const message = refusal(spec);
  if (message === null || refusal(current.spec) !== null) return [];
  const onlyPitr =
    refusal({ ...spec, backup: { ...spec.backup, pitr: { ...spec.backup.pitr, enabled: false } } }) === null;
  const fix = onlyPitr ? 'set spec.backup.pitr.enabled to false' : 'turn that kind of backup off';
  return [{ path: 'spec.backup', message: `${message}, or ${fix}` }];
}
