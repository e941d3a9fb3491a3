/** Remembers the S3 keys that PBM has had in the database. They stay in the oplog and in backups, so they must be replaced. */
import { belay } from '../../../../../base/commandLine.ts';
import { kubectl } from '../../../../../model/remedies/kubectl.ts';
import { manual } from '../../../../../model/remedies/remedy.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { ProblemDraft } from '../../../core/problems.ts';
import { scopeOf } from '../../../core/remedyScope.ts';
import type { State } from '../../../core/types.ts';
import { backupsOf, hasArchive, storageOf } from '../catalog/backups.ts';
import { backupState, savesOplogWithPbm, withBackup } from '../state.ts';
import { hasRunPbm } from './agents.ts';
import { configRevision, needsNoKeys } from './keys.ts';

/** The storages whose current keys are in PBM's config. */
function configuredWithKeys(input: PlannerInput): readonly string[] {
  const { applied, profiles } = backupState(input.state);
  const main = applied === null ? [] : [[applied.config.storage, configRevision(applied.config)]];
  return [...main, ...Object.entries(profiles)].flatMap(([name = '', revision]) =>
    storageOf(input, name)?.revision === revision ? name : [],
  );
}

/** The storages whose keys PBM got up to 0.7.0: the main storage, and the storage of every backup outside a recovery window. */
const configuredEarlier = (input: PlannerInput): readonly string[] => [
  input.desired.backup?.storage ?? '',
  ...backupsOf(input).flatMap((backup) => (hasArchive(backup) ? [] : (backup.status.storage ?? []))),
];

export function recordExposedKeys(input: PlannerInput): State {
  const { state } = input;
  const { exposedKeys, withoutPbm } = backupState(state);
  if (withoutPbm !== undefined && !hasRunPbm(state)) return state;
  const earlier = exposedKeys === undefined && hasRunPbm(state) ? configuredEarlier(input) : [];
  const found = [...earlier, ...configuredWithKeys(input)].flatMap((name) => {
    const fingerprint = storageOf(input, name)?.s3?.keys?.fingerprint;
    return fingerprint ? [[name, fingerprint] as const] : [];
  });
  return withBackup(state, { exposedKeys: { ...exposedKeys, ...Object.fromEntries(found) } });
}

/** What must be done first, because PBM would get the new keys in the same way; null if it would not. */
function precondition(input: PlannerInput, name: string): string | null {
  if (backupState(input.state).withoutPbm !== undefined) return null;
  if (storageOf(input, name)?.s3?.minio)
    return 'remove client: minio from the storage, or take only snapshots';
  return savesOplogWithPbm(input) && !needsNoKeys(input, name)
    ? 'replace spec.backup.pitr with a recovery window, or give both storages the same keys'
    : null;
}

export function exposedKeyProblems(input: PlannerInput): readonly ProblemDraft[] {
  const { namespace, kubernetesNamespace } = scopeOf(input.desired);
  return Object.entries(backupState(input.state).exposedKeys ?? {}).flatMap(([name, exposed]) => {
    const keys = storageOf(input, name)?.s3?.keys;
    if (keys?.fingerprint !== exposed) return [];
    const first = precondition(input, name);
    const command = kubernetesNamespace
      ? kubectl(kubernetesNamespace, 'edit', 'secret', keys.secret)
      : belay(namespace, 'apply', '-f', 'FILE');
    const rotate = `create new S3 keys, revoke the old ones, and put the new ones in Secret ${keys.secret}: ${command}`;
    return {
      code: 'StorageKeysExposed',
      subject: name,
      message: `PBM has stored the S3 keys of BackupStorage ${name} in the database and in its backups, where a user who may read all databases could read them`,
      remedies: [manual(first === null ? rotate : `${first}; then ${rotate}`)],
    };
  });
}
