/** Translates Rehearsal objects for the planner, and the planner's state into their status. */

import type { Agents } from '../../../../channel/agents.ts';
import type { Report } from '../../../../engine/provider.ts';
import type { StoredObject } from '../../../../engine/store.ts';
import { isRehearsalOpen } from '../../../../model/kinds/rehearsal.ts';
import type { PlannerInput } from '../../../plan/core/planner.ts';
import type { State } from '../../../plan/core/types.ts';
import { rehearsalStatus } from '../../../plan/protection/rehearsal/status.ts';
import type { RehearsalRequest } from '../../../plan/protection/rehearsal/types.ts';
import { CANCEL_ANNOTATION } from '../../core/names.ts';
import type { BackupIndex } from '../backup/catalog/objects.ts';

export function buildsOf(agents: Agents, { members }: State): RehearsalRequest['builds'] {
  return Object.fromEntries(
    members.flatMap(({ host }) => {
      const report = agents.host(host ?? '');
      if (!report?.connected) return [];
      const { name, executables, installable = [], unusable, icu, conda } = report.facts;
      return [[name, { installed: executables['mongod'] ?? [], installable, unusable, icu, conda }]];
    }),
  );
}

export const openRehearsals = (
  index: BackupIndex,
  database: StoredObject,
): readonly StoredObject<'Rehearsal'>[] =>
  index.rehearsalsOf(database).filter(({ status }) => isRehearsalOpen(status));

export function observeRehearsals(
  { backupIndex, agents }: { readonly backupIndex: BackupIndex; readonly agents: Agents },
  { object, state }: { readonly object: StoredObject; readonly state: State },
): { readonly rehearsals?: readonly RehearsalRequest[] } {
  const rehearsals = openRehearsals(backupIndex, object).map(({ metadata, spec }) => ({
    uid: metadata.uid,
    name: metadata.name,
    spec,
    createdAt: Date.parse(metadata.creationTimestamp),
    cancelRequested: metadata.annotations[CANCEL_ANNOTATION] !== undefined,
    builds: buildsOf(agents, state),
  }));
  return rehearsals.length === 0 ? {} : { rehearsals };
}

export const rehearsalStatuses = (input: PlannerInput): Report['others'] =>
  (input.observed.rehearsals ?? []).map((request) => ({
    key: { kind: 'Rehearsal', namespace: input.desired.namespace, name: request.name },
    uid: request.uid,
    // The spec cannot change.
    value: { observedGeneration: 1, ...rehearsalStatus(input, request) },
  }));
