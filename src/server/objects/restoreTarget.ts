/** Chooses the backup of a Restore or a clone that names none. The stored spec has the result, so it never changes. */

import { BelayError } from '../../base/error.ts';
import { pointOf } from '../../base/oplogPosition.ts';
import { definedFields } from '../../base/records.ts';
import { listAll } from '../../engine/listAll.ts';
import type { StoredObject } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE } from '../../model/index.ts';
import { oplogPositionField } from '../../model/kinds/mongodbParts.ts';
import { timestampText } from '../../model/schema/fields.ts';
import { type Loose, mapAt, textAt } from '../../model/schema/paths.ts';
import { withCommonUids, withoutReplaced } from '../../mongodb/plan/protection/backup/catalog/latest.ts';
import {
  latestProblem,
  latestTargetOf,
  pendingUploadOf,
  replacedDataProblem,
  selectorFor,
} from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import type { ApiDeps } from '../deps.ts';
import { invalid, keyOf } from './admission.ts';
import { awaitUpload } from './uploadRequest.ts';

interface Source {
  readonly namespace: string;
  readonly name: string;
}

/** The fields that `request`, a Restore's spec or a `dataSource`, lacks. Without a time, they lead to the latest restorable write. */
export async function chooseTarget(
  deps: ApiDeps,
  { namespace, name }: Source,
  request: Loose,
  refusal: (message: string) => Error,
): Promise<Loose> {
  const { store, archiveEnds } = deps;
  const point = pointOf({
    pointInTime: timestampText().safeParse(request['pointInTime']).data,
    oplogPosition: oplogPositionField.safeParse(request['oplogPosition']).data,
  });
  const latest = point === undefined;
  if (latest && (request['pointInTime'] ?? request['oplogPosition']) != null) return {};
  const uid = (await store.get({ kind: 'MongoDB', namespace, name }))?.metadata.uid;
  const objects = (await listAll(store, 'Backup', { namespace })).map(archiveEnds.current);
  const all = withCommonUids(
    objects.map(({ metadata, spec, status }) => ({
      name: metadata.name,
      type: spec.type,
      status: status ?? {},
    })),
  );
  const candidates = latest ? withoutReplaced(all, { namespace, name, uid }) : all;
  const chosen = selectorFor(request)(candidates, { database: name, uid, ...point, latest });
  if (!chosen.ok) throw refusal(chosen.error);
  const backup = chosen.value;
  if (!latest) return { backup: backup.name };
  if (backup.status.lastWritesPending)
    throw new BelayError(
      'Refused',
      `the last writes to ${name} are known after its deletion has finished and BackupStorage ${backup.status.storage} has been checked`,
      { retry: 'later', fix: 'repeat the request; to restore without them, name a backup or a time' },
    );
  const problem = replacedDataProblem(backup) ?? latestProblem(backup);
  if (problem !== null) throw refusal(`${problem}; for other data, name a backup or a time`);
  const upload = await awaitUpload(deps, objects.find(({ metadata }) => metadata.name === backup.name)!);
  const status = upload.backup.status ?? {};
  if (!upload.done) {
    const { cause, fix } = pendingUploadOf({ name: backup.name, status });
    throw new BelayError('Refused', cause, { retry: 'later', fix: `repeat the request; ${fix}` });
  }
  return { backup: backup.name, ...definedFields(latestTargetOf({ status })) };
}

/** The target that was chosen for a stored object, which it keeps when it is applied again. */
function storedTarget(request: Loose, { backup, pointInTime, oplogPosition }: Loose): Loose {
  const hasPoint = (request['pointInTime'] ?? request['oplogPosition']) != null;
  return definedFields(hasPoint ? { backup } : { backup, pointInTime, oplogPosition });
}

/** Adds the chosen backup to an unvalidated document, and leaves a malformed one to the validation. */
export async function withRestoreTarget(
  deps: ApiDeps,
  document: unknown,
  current: StoredObject | null,
): Promise<unknown> {
  const [key, spec] = [keyOf(document, DEFAULT_NAMESPACE), mapAt(document, 'spec')];
  const complete = async (path: string, request: Loose, stored: Loose, source: Source): Promise<Loose> => ({
    ...request,
    ...(stored['backup'] === undefined
      ? await chooseTarget(deps, source, request, (message) => invalid(document, [{ path, message }]))
      : storedTarget(request, stored)),
  });
  if (key?.kind === 'Restore') {
    const name = textAt(spec, 'mongodbResourceRef', 'name');
    if (name === undefined || (spec['backup'] ?? spec['undo']) != null) return document;
    const source = { namespace: textAt(spec, 'backupNamespace') ?? key.namespace, name };
    return { ...mapAt(document), spec: await complete('spec.backup', spec, mapAt(current?.spec), source) };
  }
  const request = mapAt(spec, 'dataSource');
  const name = textAt(request, 'database');
  if (key?.kind !== 'MongoDB' || name === undefined || (request['backup'] ?? request['storage']) != null)
    return document;
  const source = { namespace: textAt(request, 'namespace') ?? key.namespace, name };
  const stored = mapAt(current?.spec, 'dataSource');
  const isLatest = (request['pointInTime'] ?? request['oplogPosition']) == null;
  // Only a clone of an earlier time pauses expiry by default. A clone from before that default has no such field.
  const expires = isLatest && (stored['database'] !== name || stored['pauseExpiry'] === false);
  const dataSource = await complete(
    'spec.dataSource.database',
    { ...(expires && { pauseExpiry: false }), ...request },
    stored['database'] === name ? stored : {},
    source,
  );
  return { ...mapAt(document), spec: { ...spec, dataSource } };
}
