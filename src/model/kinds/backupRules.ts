/** Rules about several fields of BackupStorage, Backup and a MongoDB's `spec.backup`. */

import type { Problem } from '../../base/error.ts';
import { DAY, SECOND } from '../../base/units.ts';
import { distributionOf } from '../mongodb/catalog.ts';
import { booleanAt, type Loose, listAt, mapAt, textAt } from '../schema/paths.ts';
import { parseDuration } from '../schema/quantity.ts';
import { neverComes } from '../schema/schedule.ts';
import { shardedSnapshotProblem } from './snapshotRules.ts';

type Found = { problems: Problem[]; warnings: Problem[] };

export const physicalBackupProblem = (version: string): string | null =>
  distributionOf(version) === 'community'
    ? `physical backups need Percona Server for MongoDB, and ${version} is MongoDB Community; use type logical`
    : null;

export function backupPolicyProblems(spec: Loose): readonly Problem[] {
  if (booleanAt(spec, 'backup', 'enabled') === false) return [];
  const problems: Problem[] = [];
  const message = physicalBackupProblem(textAt(spec, 'version') ?? '');
  for (const [index, schedule] of listAt(spec, 'backup', 'schedules').entries())
    if (message !== null && textAt(schedule, 'type') === 'physical')
      problems.push({ path: `spec.backup.schedules[${index}].type`, message });
  const series =
    spec['type'] === 'ShardedCluster' ? shardedSnapshotProblem(textAt(spec, 'version') ?? '') : null;
  for (const [index, schedule] of listAt(spec, 'backup', 'schedules').entries())
    if (series !== null && textAt(schedule, 'type') === 'snapshot')
      problems.push({ path: `spec.backup.schedules[${index}].type`, message: `${series}; use type logical` });
  if (neverComes(textAt(spec, 'backup', 'drill', 'cron') ?? ''))
    problems.push({
      path: 'spec.backup.drill.cron',
      message: 'never matches: that day does not exist in the specified months',
    });
  const span = parseDuration(textAt(spec, 'backup', 'pitr', 'oplogSpan') ?? '');
  if (span.ok && (span.value < SECOND || span.value > DAY))
    problems.push({ path: 'spec.backup.pitr.oplogSpan', message: 'must be from 1s to 1d' });
  return problems;
}

export function backupRules(document: Loose): Found {
  const own = textAt(document, 'metadata', 'namespace') ?? 'default';
  const named = textAt(document, 'spec', 'mongodbResourceRef', 'namespace') ?? own;
  const message = `must be the namespace of the Backup; create the Backup in ${named}`;
  const spec = mapAt(document, 'spec');
  const ignored = spec['type'] === 'snapshot' && spec['compression'] !== undefined;
  return {
    problems: named === own ? [] : [{ path: 'spec.mongodbResourceRef.namespace', message }],
    warnings: ignored ? [{ path: 'spec.compression', message: 'has no effect on a snapshot' }] : [],
  };
}

function minioProblems(spec: Loose): readonly Problem[] {
  if (spec['client'] !== 'minio') return [];
  const rules = [
    [
      'endpointUrl',
      /^https?:\/\/[^/?#]+\/*$/.test(textAt(spec, 'endpointUrl') ?? ''),
      'must be a URL without a path',
    ],
    ['credentialsSecretRef', spec['credentialsSecretRef'] !== undefined, 'is required'],
    ['serverSideEncryption', spec['serverSideEncryption'] === undefined, 'must be set on the bucket instead'],
  ] as const;
  return rules
    .filter(([, holds]) => !holds)
    .map(([field, , rule]) => ({ path: `spec.${field}`, message: `${rule} when spec.client is minio` }));
}

export function backupStorageRules(document: Loose): Found {
  const found: Found = { problems: [], warnings: [] };
  const spec = mapAt(document, 'spec');
  found.problems.push(...minioProblems(spec));
  if (spec['asOf'] !== undefined && spec['readOnly'] !== true)
    found.problems.push({
      path: 'spec.asOf',
      message: 'requires spec.readOnly, because the past cannot be changed; set it to true',
    });
  if (spec['extendLocks'] === true && spec['readOnly'] === true)
    found.warnings.push({ path: 'spec.extendLocks', message: 'has no effect with spec.readOnly' });
  const unverified = spec['insecureSkipTLSVerify'] === true;
  const plain = /^http:/i.test(textAt(spec, 'endpointUrl') ?? '');
  if (unverified) {
    const message = "the storage's TLS certificate is not verified, so backups could be intercepted";
    found.warnings.push({ path: 'spec.insecureSkipTLSVerify', message });
  }
  if (plain)
    found.warnings.push({ path: 'spec.endpointUrl', message: 'backups are not encrypted in transit' });
  if (spec['caBundle'] !== undefined && (plain || unverified))
    found.warnings.push({
      path: 'spec.caBundle',
      message: 'has no effect, because no certificate is checked',
    });
  if (
    spec['type'] === 'S3' &&
    spec['encryption'] !== undefined &&
    /^https?:\/\/[^/]+\/+[^/]/i.test(textAt(spec, 'endpointUrl') ?? '')
  )
    found.problems.push({
      path: 'spec.endpointUrl',
      message: 'must be a URL without a path when spec.encryption is set, because restic supports no other',
    });
  if (spec['encryption'] !== undefined && spec['serverSideEncryption'] !== undefined)
    found.warnings.push({
      path: 'spec.serverSideEncryption',
      message:
        'does not apply to the data of snapshots, which restic encrypts; a bucket that requires it refuses them',
    });
  const encryption = mapAt(spec, 'serverSideEncryption');
  if (encryption['algorithm'] === 'AES256' && encryption['kmsKeyId'] !== undefined)
    found.problems.push({
      path: 'spec.serverSideEncryption.kmsKeyId',
      message: 'applies only to algorithm aws:kms',
    });
  return found;
}
