/** Chooses the backup of a Restore or a clone that names none. The stored spec has the result, so it never changes. */

import { BelayError } from '../../base/error.ts';
import type { Consent } from '../../base/losses.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { pointOf } from '../../base/oplogPosition.ts';
import { definedFields } from '../../base/records.ts';
import { listAll } from '../../engine/listAll.ts';
import type { StoredObject } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE } from '../../model/index.ts';
import { addedAcceptances } from '../../model/kinds/acceptLoss.ts';
import { oplogPositionField } from '../../model/kinds/mongodbParts.ts';
import { timestampText } from '../../model/schema/fields.ts';
import { booleanAt, type Loose, listAt, mapAt, textAt } from '../../model/schema/paths.ts';
import { selectorFor } from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import type { ApiDeps } from '../deps.ts';
import { invalid, keyOf } from './admission.ts';
import { candidatesOf, chooseLatest } from './latestTarget.ts';

interface Source {
  readonly namespace: string;
  readonly name: string;
}

/** `path` is the field at which the request is refused. */
interface Choice {
  readonly path: string;
  readonly dryRun: boolean;
  readonly consent: Consent;
  readonly refusal: (message: string) => Error;
}

/** The fields that `request`, a Restore's spec or a `dataSource`, lacks, and the writes that a restore with them leaves out. */
export async function chooseTarget(
  deps: ApiDeps,
  { namespace, name }: Source,
  request: Loose,
  choice: Choice,
): Promise<{ readonly fields: Loose; readonly losses: readonly Loss[] }> {
  const point = pointOf({
    pointInTime: timestampText().safeParse(request['pointInTime']).data,
    oplogPosition: oplogPositionField.safeParse(request['oplogPosition']).data,
  });
  if (point !== undefined) {
    const uid = (await deps.store.get({ kind: 'MongoDB', namespace, name }))?.metadata.uid;
    const backups = (await listAll(deps.store, 'Backup', { namespace })).map(deps.archiveEnds.current);
    const chosen = selectorFor(request)(candidatesOf(backups), { database: name, uid, ...point });
    if (!chosen.ok) throw choice.refusal(chosen.error);
    return { fields: { backup: chosen.value.name }, losses: [] };
  }
  if ((request['pointInTime'] ?? request['oplogPosition']) != null) return { fields: {}, losses: [] };
  const wanted = {
    database: name,
    namespaces: listAt(request, 'namespaces').map(String),
    restoreAs: textAt(request, 'restoreAs'),
    replace: booleanAt(request, 'replace'),
    users: textAt(request, 'users'),
  };
  const { losses = [], ...latest } = await chooseLatest(deps, namespace, wanted, choice);
  if ('target' in latest)
    return { fields: latest.target, losses: losses.map((loss) => ({ ...loss, path: choice.path })) };
  const { message, fix } = latest.waiting;
  throw new BelayError('Refused', message, { retry: 'later', fix: `repeat the request; ${fix}`, losses });
}

/** The target that was chosen for a stored object, which it keeps when it is applied again. */
function storedTarget(request: Loose, { backup, pointInTime, oplogPosition }: Loose): Loose {
  const hasPoint = (request['pointInTime'] ?? request['oplogPosition']) != null;
  return definedFields(hasPoint ? { backup } : { backup, pointInTime, oplogPosition });
}

/** The database among whose backups a Restore's is chosen. */
export const sourceNameOf = (spec: unknown): string | undefined =>
  textAt(spec, 'from') ?? textAt(spec, 'mongodbResourceRef', 'name');

/** Adds the chosen backup to an unvalidated document, and leaves a malformed one to the validation. */
export async function withRestoreTarget(
  deps: ApiDeps,
  document: unknown,
  current: StoredObject | null,
  { dryRun, acceptLoss = [] }: Consent & { readonly dryRun: boolean },
): Promise<{ readonly document: unknown; readonly losses: readonly Loss[] }> {
  const [key, spec] = [keyOf(document, DEFAULT_NAMESPACE), mapAt(document, 'spec')];
  const consent = { acceptLoss: [...acceptLoss, ...addedAcceptances(current?.spec, spec)] };
  const choose = (
    path: string,
    request: Loose,
    stored: Loose,
    source: Source,
  ): ReturnType<typeof chooseTarget> => {
    if (stored['backup'] !== undefined)
      return Promise.resolve({ fields: storedTarget(request, stored), losses: [] });
    const refusal = (message: string): Error => invalid(document, [{ path, message }]);
    return chooseTarget(deps, source, request, { path, dryRun, consent, refusal });
  };
  if (key?.kind === 'Restore') {
    const name = sourceNameOf(spec);
    if (name === undefined || (spec['backup'] ?? spec['undo']) != null) return { document, losses: [] };
    const source = { namespace: textAt(spec, 'backupNamespace') ?? key.namespace, name };
    const { fields, losses } = await choose(
      spec['from'] == null ? 'spec.backup' : 'spec.from',
      spec,
      mapAt(current?.spec),
      source,
    );
    return { document: { ...mapAt(document), spec: { ...spec, ...fields } }, losses };
  }
  const request = mapAt(spec, 'dataSource');
  const name = textAt(request, 'database');
  if (key?.kind !== 'MongoDB' || name === undefined || (request['backup'] ?? request['storage']) != null)
    return { document, losses: [] };
  const source = { namespace: textAt(request, 'namespace') ?? key.namespace, name };
  const stored = mapAt(current?.spec, 'dataSource');
  const isLatest = (request['pointInTime'] ?? request['oplogPosition']) == null;
  // Only a clone of an earlier time pauses expiry by default. A clone from before that default has no such field.
  const expires = isLatest && (stored['database'] !== name || stored['pauseExpiry'] === false);
  const { fields, losses } = await choose(
    'spec.dataSource.database',
    request,
    stored['database'] === name ? stored : {},
    source,
  );
  return {
    document: {
      ...mapAt(document),
      spec: { ...spec, dataSource: { ...(expires && { pauseExpiry: false }), ...request, ...fields } },
    },
    losses,
  };
}
