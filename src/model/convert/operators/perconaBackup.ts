/** Converts `spec.backup` of a PerconaServerMongoDB into a backup policy and BackupStorages. */
import type { Loose } from '../../schema/paths.ts';
import { type Draft, objectName } from './common.ts';
import type { Field } from './field.ts';

/** The largest retention of a schedule. */
const KEEP_ALL = 10_000;

export function backupOf(cluster: string, backup: Field): { policy?: Loose; storages: readonly Draft[] } {
  const storages = new Map(backup.at('storages').entries());
  if (!backup.at('enabled').isTrue() || storages.size === 0) {
    backup.ignore('it is disabled or has no storages, so no backups are taken');
    return { storages: [] };
  }
  const nameOf = (key: string): string => objectName(`${cluster}-${key}`);
  const mains = [...storages].filter(([, storage]) => storage.at('main').accept(true) || storages.size === 1);
  if (mains.length !== 1) backup.at('storages').refuse('exactly one storage must have main: true');
  const main = mains[0]?.[0] ?? '';
  for (const [key, storage] of storages) if (key !== main) storage.at('main').isTrue();
  const used = new Set([main]);
  const tasks = backup.at('tasks').items().filter(isEnabled);
  const schedules = tasks.map((task) => {
    const [name, storage, type] = [task.at('name'), task.at('storageName'), task.at('type')];
    const key = storage.text() ?? main;
    if (storage.isSet && !storages.has(key))
      storage.refuse('must be the name of an entry in spec.backup.storages');
    used.add(key);
    return {
      name: name.derive(name.isSet ? objectName(name.text() ?? '') : undefined),
      cron: task.at('schedule'),
      type: type.derive(type.value ?? 'logical'),
      keep: retentionOf(task),
      storage: key === main ? undefined : storage.derive(nameOf(key)),
    };
  });
  const pitr = backup.at('pitr');
  if (tasks.length === 0 && pitr.at('enabled').isTrue())
    pitr.at('enabled').refuse('needs a base backup; add an enabled entry to spec.backup.tasks');
  return {
    policy: {
      storage: nameOf(main),
      schedules,
      compression: compressionOf([...tasks, pitr]),
      pitr: pitrOf(pitr),
    },
    storages: [...storages].flatMap(([key, source]): Draft[] => {
      const spec = storageSpec(source, used.has(key));
      return spec === undefined ? [] : [{ kind: 'BackupStorage', name: nameOf(key), source, spec }];
    }),
  };
}

function isEnabled(task: Field): boolean {
  const enabled = task.at('enabled').isTrue();
  if (!enabled) task.ignore('it is disabled');
  return enabled;
}

/** Never deletes a backup that the operator would have kept. */
function retentionOf(task: Field): Field | number {
  const retention = task.at('retention');
  retention.at('type').accept('count');
  if (retention.isSet) task.at('keep').ignore('retention applies');
  const count = retention.isSet ? retention.at('count') : task.at('keep');
  const deletes = retention.at('deleteFromStorage');
  if (deletes.isSet && !deletes.isTrue())
    retention.warn(`keeps up to ${KEEP_ALL} backups, because Belay deletes the files of an expired backup`);
  else if ((count.value ?? 0) === 0) count.warn(`sets no limit, so up to ${KEEP_ALL} backups are kept`);
  else return count;
  return KEEP_ALL;
}

function compressionOf(sections: readonly Field[]): Field | undefined {
  const [first, ...others] = sections
    .map((section) => section.at('compressionType'))
    .filter(({ isSet }) => isSet);
  for (const other of others)
    if (!other.accept(first?.value))
      other.ignore(`a database has one compression method, that of ${first?.path}`);
  return first;
}

function pitrOf(pitr: Field): Loose {
  pitr.at('oplogOnly').accept(false);
  const span = pitr.at('oplogSpanMin');
  const minutes = ['number', 'string'].includes(typeof span.value) ? Number(span.value) : Number.NaN;
  if (span.isSet && !(minutes >= 0)) span.refuse('must be a number of minutes');
  const duration = Number.isInteger(minutes) ? `${minutes}m` : `${Math.ceil(minutes * 60)}s`;
  return { enabled: pitr.at('enabled'), oplogSpan: span.derive(minutes > 0 ? duration : undefined) };
}

function storageSpec(storage: Field, used: boolean): Loose | undefined {
  const type = storage.at('type').text();
  if (type === 'filesystem') return { type: 'Filesystem', path: storage.at('filesystem.path') };
  if (type === 's3' || type === 'minio') return s3Spec(storage.at(type), type === 'minio');
  const reason = 'only the storage types s3, minio and filesystem are supported';
  if (used) storage.refuse(`${reason}; use one of them, or an S3-compatible endpoint`);
  else storage.ignore(reason);
  return undefined;
}

function s3Spec(s3: Field, isMinio: boolean): Loose {
  const [bucket, prefix, secret] = [s3.at('bucket'), s3.at('prefix'), s3.at('credentialsSecret')];
  // The operator accepts a path after the bucket's name.
  const [name, ...folders] = bucket.text()?.split('/') ?? [];
  const encryption = s3.at('serverSideEncryption');
  for (const key of ['sseCustomerAlgorithm', 'sseCustomerKey'])
    if (encryption.at(key).isSet)
      encryption.at(key).refuse('customer-provided keys are not supported; use sseAlgorithm');
  return {
    type: 'S3',
    bucket: bucket.derive(name),
    prefix: prefix.derive([...folders, prefix.text()].filter(Boolean).join('/') || undefined),
    region: s3.at('region'),
    endpointUrl: endpointOf(s3, isMinio),
    // Belay needs keys for the MinIO client; without them it uses the host's identity.
    client: isMinio && secret.isSet ? 'minio' : undefined,
    forcePathStyle: s3.at('forcePathStyle'),
    insecureSkipTLSVerify: s3.at('insecureSkipTLSVerify'),
    credentialsSecretRef: secret.isSet
      ? { name: secret, accessKeyIdKey: 'AWS_ACCESS_KEY_ID', secretAccessKeyKey: 'AWS_SECRET_ACCESS_KEY' }
      : undefined,
    serverSideEncryption: { algorithm: encryption.at('sseAlgorithm'), kmsKeyId: encryption.at('kmsKeyID') },
  };
}

function endpointOf(s3: Field, isMinio: boolean): Field {
  const field = s3.at('endpointUrl');
  const url = field.text() || undefined;
  if (url === undefined) {
    if (isMinio) field.refuse('is required for type minio');
    return field.derive(undefined);
  }
  if (/\.svc($|[.:/])/.test(url))
    field.warn('is a Kubernetes Service name; the hosts must be able to reach it');
  if (url.includes('://')) return field;
  return field.derive(`${isMinio && !s3.at('secure').isTrue() ? 'http' : 'https'}://${url}`);
}
