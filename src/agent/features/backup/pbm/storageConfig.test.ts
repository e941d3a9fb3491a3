import { expect, test } from 'vitest';
import { secret } from '../../../../base/secret.ts';
import { validate } from '../../../../model/index.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import { bucketOf, storageConfig } from './storageConfig.ts';

const spec = {
  client: 'minio',
  endpointUrl: 'https://s3.test:443/',
  bucket: 'backups',
  prefix: 'shop',
  region: 'r',
  forcePathStyle: true,
} as const;
const storage = {
  ...spec,
  type: 's3',
  credentials: { accessKeyId: secret('id'), secretAccessKey: secret('key') },
} as const;

test.each([
  ['2.9.1', { type: 's3', s3: { endpointUrl: spec.endpointUrl } }],
  ['2.12.0', { type: 'minio', minio: { endpoint: 's3.test:443', secure: true } }],
])('a storage for the MinIO client reads back from the configuration of PBM %s', (version, expected) => {
  const config = storageConfig(storage, version);
  expect(config).toMatchObject(expected);
  expect(storageLocation(bucketOf(config) ?? { path: '' })).toBe(storageLocation(storage));
  expect(bucketOf(config)?.credentials).toEqual({ 'access-key-id': 'id', 'secret-access-key': 'key' });
});

test.each([
  ['endpointUrl', undefined],
  ['endpointUrl', 'https://s3.test/path'],
  ['credentialsSecretRef', undefined],
  ['serverSideEncryption', { algorithm: 'AES256' }],
])('the MinIO client is refused with %s: %j', (field, value) => {
  const { problems } = validate({
    apiVersion: 'belay.dev/v1',
    kind: 'BackupStorage',
    metadata: { name: 's3' },
    spec: { ...spec, type: 'S3', credentialsSecretRef: { name: 'keys' }, [field]: value },
  });
  expect(problems.map(({ path }) => path)).toEqual([`spec.${field}`]);
});
