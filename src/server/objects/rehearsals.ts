/** Checks a new Rehearsal against its database, and a change against its rehearsals. */

import { belay } from '../../base/commandLine.ts';
import type { Problem } from '../../base/error.ts';
import { formatDuration } from '../../base/units.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../engine/store.ts';
import { changeText } from '../../model/display/rehearsalText.ts';
import type { RehearsalSpec } from '../../model/kinds/rehearsal.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { seriesOf } from '../../model/mongodb/series.ts';
import { isRehearsalOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { buildsOf } from '../../mongodb/effects/protection/rehearsal/objects.ts';
import type { PlannerInput } from '../../mongodb/plan/core/planner.ts';
import { setUp, snapshotNamed } from '../../mongodb/plan/protection/rehearsal/checks.ts';
import type { RehearsalRequest } from '../../mongodb/plan/protection/rehearsal/types.ts';
import type { ApiDeps } from '../deps.ts';
import { noTarget } from './operationDocuments.ts';
import { passwordProblems } from './restores.ts';
import { sceneOf } from './scene.ts';

export async function rehearsalInput(
  deps: ApiDeps,
  database: StoredObject<'MongoDB'>,
  name: string,
  spec: RehearsalSpec,
): Promise<readonly [PlannerInput, RehearsalRequest]> {
  const scene = await sceneOf(deps, database);
  const builds = buildsOf(deps.agents, scene.state);
  return [scene, { uid: 'new', name, spec, createdAt: scene.now, cancelRequested: false, builds }];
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

type Deps = Pick<ApiDeps, 'informer' | 'clock'>;
type Rehearsal = StoredObject<'Rehearsal'>;

/** Newest first. */
const endedRehearsals = ({ informer }: Deps, database: StoredObject): readonly Rehearsal[] =>
  informer
    .all('Rehearsal')
    .filter(
      (each) => isRehearsalOf(each, database) && ['Succeeded', 'Failed'].includes(each.status?.state ?? ''),
    )
    .sort((a, b) => b.metadata.creationTimestamp.localeCompare(a.metadata.creationTimestamp));

/** The newest rehearsal with this build. For a major upgrade, one with another build of the series is the next best. */
export function rehearsalOfUpgrade(
  deps: Deps,
  database: StoredObject<'MongoDB'>,
  version: string,
): Rehearsal | undefined {
  const [from, to] = [seriesOf(database.spec.version), seriesOf(version)];
  const similar = endedRehearsals(deps, database).filter(
    ({ status }) => seriesOf(status?.fromVersion ?? '') === from && seriesOf(status?.toVersion ?? '') === to,
  );
  return (
    similar.find(({ status }) => status?.toVersion === version) ?? (from === to ? undefined : similar[0])
  );
}

function warningsOf({ clock }: Deps, rehearsal: Rehearsal | undefined, path: string): readonly Problem[] {
  if (!rehearsal?.status || rehearsal.status.report?.verdict === 'NoChange') return [];
  const { metadata, spec, status } = rehearsal;
  const age = formatDuration(Math.max(0, clock.now() - Date.parse(status.finishedAt ?? '')));
  const outcome = status.state === 'Failed' ? 'failed' : 'found regressions';
  const describe = belay(metadata.namespace, 'describe', 'rehearsal', metadata.name);
  const message = `its rehearsal ${outcome} ${age} ago (${changeText(spec, status)}): ${status.message}; see ${describe}`;
  return [{ path, message }];
}

/** For a change of the version whose last rehearsal did not pass. */
export function upgradeWarnings(
  deps: Deps,
  current: StoredObject | null,
  next: StoredObject | null,
): readonly Problem[] {
  if (!isKind(current, 'MongoDB') || !isKind(next, 'MongoDB') || isWatched(current)) return [];
  if (next.spec.version === current.spec.version) return [];
  return warningsOf(deps, rehearsalOfUpgrade(deps, current, next.spec.version), 'spec.version');
}

/** For raising the FCV after a rehearsal with that FCV did not pass. */
export function fcvWarnings(deps: Deps, database: StoredObject<'MongoDB'>): readonly Problem[] {
  const series = seriesOf(database.spec.version);
  const last = endedRehearsals(deps, database).find(({ status }) => status?.toFCV === series);
  return warningsOf(deps, last, 'spec.type');
}
