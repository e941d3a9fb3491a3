/** A database as the alert rules see it, and the remedies that they add. Pure. */

import { belay } from '../../../base/commandLine.ts';
import type { Millis } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { Condition, MongoDBStatus } from '../../../model/index.ts';
import type { ProblemCode } from '../../../model/kinds/problemTable.ts';
import type { StatusProblem } from '../../../model/kinds/statusProblem.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { backUpText, scopeOf } from '../../../mongodb/plan/core/remedyScope.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { AlertRemedy } from '../../../protocol/notifications.ts';
import type { Measured } from './measurements.ts';
import type { Limits } from './settings.ts';

export interface Database {
  readonly object: StoredObject<'MongoDB'>;
  readonly status: MongoDBStatus;
  readonly now: Millis;
  readonly limits: Limits;
  readonly measured: Measured | undefined;
}

/** A problem that is not in the status, because it depends on the time, a measurement or a destination's thresholds. */
export interface ServerProblem extends Pick<StatusProblem, 'subject' | 'message' | 'details'> {
  readonly code: ProblemCode;
  readonly remedies: readonly AlertRemedy[];
}

export const conditionOf = ({ status }: Database, type: string): Condition | undefined =>
  status.conditions.find((condition) => condition.type === type);

export const isRestoring = ({ status }: Database): boolean =>
  status.health?.problems.some(({ cause }) => cause === 'Restoring') === true;

export const remedy = (description: string, command?: string | null, losesData = false): AlertRemedy => ({
  description,
  ...(command && { command }),
  losesData,
});

export function describe({ object }: Database, description = 'see the conditions and events'): AlertRemedy {
  const { namespace, name, kubernetesNamespace } = scopeOf(desiredFrom(object));
  return remedy(
    description,
    kubernetesNamespace === undefined
      ? belay(namespace, 'describe', 'mongodb', name)
      : kubectl(kubernetesNamespace, 'describe', 'mongodb', name),
  );
}

export function backUp(database: Database): readonly AlertRemedy[] {
  const { object, status } = database;
  const usesSnapshots =
    status.backup?.lastSnapshot !== undefined ||
    object.spec.backup?.schedules?.some(({ type }) => type === 'snapshot');
  return [
    describe(database, 'find the cause in the BackupReady condition and the events'),
    remedy('then take a backup', backUpText(desiredFrom(object), usesSnapshots)),
  ];
}
