/** What differs between the types of BackupStorage. */
import type { BackupStorage } from './backupStorage.ts';

type Spec = BackupStorage['spec'];

export const worksWithPbm = ({ type }: Spec): boolean => type === 'S3' || type === 'Filesystem';

export const withoutPbmText = (storage: string): string =>
  `BackupStorage ${storage} holds only snapshots and the oplog archive; set spec.backup.recoveryWindow and use type snapshot, or use storages of type S3 or Filesystem, which PBM needs`;

export const credentialsSecretOf = (spec: Spec): string | undefined =>
  spec.type === 'Filesystem' ? undefined : spec.credentialsSecretRef?.name;

/** The location that listings show. */
export function storageAddress(spec: Spec): string {
  const joined = (...parts: readonly string[]): string => parts.filter(Boolean).join('/');
  switch (spec.type) {
    case 'Filesystem':
      return spec.path;
    case 'S3':
      return joined('s3:/', spec.bucket, spec.prefix);
    case 'GCS':
      return joined('gs:/', spec.bucket, spec.prefix);
    case 'Azure':
      return joined('azure:/', spec.account, spec.container, spec.prefix);
    case 'SFTP':
      return `sftp://${spec.host}:${spec.port}${spec.path}`;
  }
}

/** Why a restore is unlikely to read the storage. */
export function readProblemOf(
  storage: { readonly status?: Partial<BackupStorage['status']> | null } | null,
): string | undefined {
  if (storage === null) return 'it does not exist';
  const failure = storage.status?.conditions?.find(
    ({ type, status }) => type === 'Ready' && status === 'False',
  );
  return failure && `its check fails: ${failure.message}`;
}
