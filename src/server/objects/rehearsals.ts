/** Checks a new Rehearsal against its database. */

import type { Problem } from '../../base/error.ts';
import type { ObjectKey, StoredObject } from '../../engine/store.ts';
import type { RehearsalSpec } from '../../model/kinds/rehearsal.ts';
import { buildsOf } from '../../mongodb/effects/protection/rehearsal/objects.ts';
import type { PlannerInput } from '../../mongodb/plan/core/planner.ts';
import { views } from '../../mongodb/plan/index.ts';
import { setUp, snapshotNamed } from '../../mongodb/plan/protection/rehearsal/checks.ts';
import type { RehearsalRequest } from '../../mongodb/plan/protection/rehearsal/types.ts';
import type { ApiDeps } from '../deps.ts';
import { noTarget, sceneOf } from './operationDocuments.ts';
import { passwordProblems } from './restores.ts';

export async function rehearsalInput(
  deps: ApiDeps,
  database: StoredObject<'MongoDB'>,
  name: string,
  spec: RehearsalSpec,
): Promise<readonly [PlannerInput, RehearsalRequest]> {
  const scene = await sceneOf(deps, database);
  const { state, observed, now } = scene;
  const builds = buildsOf(deps.agents, state);
  return [
    { ...scene, all: views(state, observed) },
    { uid: 'new', name, spec, createdAt: now, cancelRequested: false, builds },
  ];
}

export async function newRehearsalProblems(
  deps: ApiDeps,
  { namespace, name }: ObjectKey,
  spec: RehearsalSpec,
): Promise<readonly Problem[]> {
  const key = { kind: 'MongoDB', namespace, name: spec.mongodbResourceRef.name } as const;
  const database = await deps.store.get(key);
  if (database === null) return [await noTarget(deps, key)];
  const [input, request] = await rehearsalInput(deps, database, name, spec);
  const setup = setUp(input, request);
  if (!setup.ok) {
    const { field, message } = setup.error;
    return field === undefined ? [] : [{ path: `spec.${field}`, message }];
  }
  const problems = await passwordProblems(deps, { source: snapshotNamed(input, setup.value.backup) });
  return problems.map(({ message }) => ({ path: 'spec.mongodbResourceRef', message }));
}
