/** Checks of a database with `platform: zerops` that depend on the installation. They accept an unvalidated document. */

import { asBelayError, type Problem } from '../../base/error.ts';
import type { StoredObject } from '../../engine/store.ts';
import { storageReferences } from '../../model/kinds/recoveryWindow.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import { requireRole } from '../../security/grants.ts';
import type { ApiDeps, Identity } from '../deps.ts';
import { namespaceOfDocument } from './namespaceAccess.ts';

const onZerops = (document: unknown): boolean =>
  textAt(document, 'kind') === 'MongoDB' && textAt(document, 'spec', 'platform') === 'zerops';

/** The project's bill and private network belong to the installation. Throws `Forbidden`. */
export function authorizeZerops(
  { zerops }: ApiDeps,
  { by, dryRun }: { readonly by: Identity | null; readonly dryRun: boolean },
  document: unknown,
): void {
  if (by === null || zerops === undefined || !onZerops(document)) return;
  if (!zerops.namespaces.includes(namespaceOfDocument(document) ?? ''))
    requireRole(
      by,
      dryRun ? 'viewer' : 'operator',
      null,
      'spec.platform is zerops, and the namespace is not in --zerops-namespaces',
    );
}

export async function zeropsProblems(
  { zerops, store }: ApiDeps,
  document: unknown,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  if (!onZerops(document)) return [];
  const path = 'spec.platform';
  if (zerops === undefined)
    return [{ path, message: 'zerops is not configured; start belay server with --zerops-project' }];
  const problems: Problem[] = [];
  if (current === null)
    await zerops.readProject().catch((error: { readonly status?: number; readonly apiCode?: string }) => {
      // An outage only delays the creation.
      if (error.apiCode && [400, 401, 403, 404].includes(error.status ?? 0))
        problems.push({ path, message: asBelayError(error).message });
    });
  const namespace = namespaceOfDocument(document) ?? '';
  for (const { path, name } of storageReferences(mapAt(document, 'spec'))) {
    const storage = await store.get({ kind: 'BackupStorage', namespace, name });
    // The storage of a schedule is checked when it runs.
    if (storage?.spec.type === 'Filesystem' && !path.includes('schedules'))
      problems.push({ path, message: 'must be an S3 storage: members on Zerops share no filesystem' });
  }
  return problems;
}
