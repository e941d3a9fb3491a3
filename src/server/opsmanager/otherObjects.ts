/** The objects of a project's database that were created through Belay's own API, and so have no Kubernetes resource. */

import type { OtherObject } from '../../api/automationStatus.ts';
import { pointOf } from '../../base/oplogPosition.ts';
import { formatMoment } from '../../base/units.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import { textAt } from '../../model/schema/paths.ts';
import { REQUESTED_BY_ANNOTATION } from '../../mongodb/effects/core/names.ts';
import { isCloneRestore } from '../../mongodb/plan/protection/restore/source.ts';
import type { ApiDeps } from '../deps.ts';
import { managerOf } from '../objects/managed.ts';

/** How many of the newest objects of each kind are listed. */
const LISTED = { MongoDBUser: 50, Operation: 5, Restore: 5 } as const;
type Listed = StoredObject<keyof typeof LISTED>;

function summaryOf(object: StoredObject): string {
  if (isKind(object, 'MongoDBUser')) return `${object.spec.username}@${object.spec.db}`;
  if (!isKind(object, 'Restore')) return textAt(object.spec, 'type') ?? '';
  if (object.spec.undo !== undefined) return `undo of ${object.spec.undo}`;
  const point = restoresDataSource(object) ? pointOf(object.spec) : undefined;
  return `backup ${object.spec.backup}${point ? `, to ${formatMoment(point.time)}` : ''}`;
}

const restoresDataSource = (object: StoredObject): boolean =>
  isKind(object, 'Restore') &&
  isCloneRestore(object) &&
  !object.metadata.annotations[REQUESTED_BY_ANNOTATION];

export function otherObjects(
  informer: ApiDeps['informer'],
  database: StoredObject<'MongoDB'>,
): readonly OtherObject[] {
  const { namespace, name, creationTimestamp } = database.metadata;
  const isOther = (object: Listed): boolean => {
    const { kind, metadata, spec } = object;
    return (
      spec.mongodbResourceRef.name === name &&
      (spec.mongodbResourceRef.namespace ?? metadata.namespace) === namespace &&
      (kind === 'MongoDBUser' || metadata.creationTimestamp >= creationTimestamp) &&
      (managerOf(object) ?? metadata.annotations[REQUESTED_BY_ANNOTATION]) !== managerOf(database)
    );
  };
  return (['MongoDBUser', 'Operation', 'Restore'] as const).flatMap((kind) =>
    (informer.all(kind) as readonly Listed[])
      .filter(isOther)
      .sort(
        ({ metadata: a }, { metadata: b }) =>
          a.creationTimestamp.localeCompare(b.creationTimestamp) || a.name.localeCompare(b.name),
      )
      .slice(-LISTED[kind])
      .map((object) => ({
        kind,
        name: object.metadata.name,
        summary: summaryOf(object),
        state: textAt(object.status, 'state') ?? textAt(object.status, 'phase') ?? 'Pending',
        ...(restoresDataSource(object) && { dataSource: true }),
      })),
  );
}
