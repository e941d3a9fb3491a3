import { expect, test } from 'vitest';
import type { BackupObject, StorageObject } from '../catalog/objects.ts';
import { storageInputs } from './checkResults.ts';

const OWN = [
  { metadata: { uid: 'own' }, status: { finishedAt: '2026-01-01T10:00:00Z' } },
] as unknown as BackupObject[];

const inputsWith = (status: object) =>
  storageInputs(
    {
      metadata: { uid: 's', generation: 1 },
      status: { phase: 'Ready', lastChecked: '2026-01-01T11:00:00Z', ...status },
    } as StorageObject,
    OWN,
  );

test.for([
  { lastChecked: '2026-01-01T12:00:00Z', backups: 7 },
  { missing: ['other'], unchecked: ['other'], findings: [{ uid: 'other', problem: 'damaged' }] },
])('a database is not planned again for %j', (status) => expect(inputsWith(status)).toEqual(inputsWith({})));

test.for([
  { lastChecked: '2026-01-01T09:00:00Z' },
  { phase: 'Failed' },
  { missing: ['own'] },
  { unchecked: ['own'] },
  { findings: [{ uid: 'own', problem: 'damaged' }] },
])('a database is planned again for %j', (status) => expect(inputsWith(status)).not.toEqual(inputsWith({})));
