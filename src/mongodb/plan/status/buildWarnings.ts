/** Warnings about the builds that members run. */

import { formatList } from '../../../base/units.ts';
import { newestOfSeries } from '../../../model/mongodb/catalog.ts';
import { UNKNOWN_ICU } from '../../../model/mongodb/collation.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import { editSpec, manual, patchSpec } from '../../../model/remedies/remedy.ts';
import { isAdopting } from '../core/activity/adoption.ts';
import { icuOf } from '../core/collation.ts';
import { hasOutdatedAgent, needsAgent } from '../core/pendingChange.ts';
import type { PlannerInput } from '../core/planner.ts';
import { type ProblemDraft, problem } from '../core/problems.ts';
import { advisoryWarnings } from './advisories.ts';

export const buildWarnings = (input: PlannerInput): readonly ProblemDraft[] => [
  ...mixedWarnings(input),
  ...advisoryWarnings(input),
  ...debugWarnings(input),
  ...agentWarnings(input),
];

function agentWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const kept = input.state.members.filter((m) => hasOutdatedAgent(input, m) && !needsAgent(input, m));
  if (kept.length === 0) return [];
  return [
    problem(
      'AgentsOutdated',
      `the agent of ${formatList(kept.map(({ name }) => name))} is outdated, and replacing it interrupts the database`,
      patchSpec('allow that, within the maintenance windows', 'spec.maintenance.interruption', {
        spec: { maintenance: { interruption: 'Allowed' } },
      }),
    ),
  ];
}

function example(version: string): string {
  const pin = newestOfSeries(seriesOf(version) ?? '');
  return pin === undefined ? '' : `, such as ${pin.version}`;
}

function debugWarnings({ all }: PlannerInput): readonly ProblemDraft[] {
  const versions = new Set(
    all.flatMap(({ facts, database }) => (facts?.debugBuild && database?.binaryVersion) || []),
  );
  return [...versions].map((version) =>
    problem(
      'DebugBuild',
      `members run a debug build of MongoDB ${version}, which is slower than a release build`,
      editSpec(`for production, set spec.version to a vendor's release${example(version)}`, 'spec.version'),
    ),
  );
}

function mixedWarnings({ state, observed }: PlannerInput): readonly ProblemDraft[] {
  const builds = [
    ...state.members
      .filter(({ activated }) => activated !== null)
      .map((member) => ({ name: member.name, icu: icuOf(observed, member) })),
    { name: 'the external members', icu: (isAdopting(state) && state.adoption?.icu) || UNKNOWN_ICU },
  ].filter(({ icu }) => icu !== UNKNOWN_ICU);
  const groups = [...Map.groupBy(builds, ({ icu }) => icu)].map(
    ([icu, same]) => `ICU ${icu} on ${formatList(same.map(({ name }) => name))}`,
  );
  if (groups.length < 2) return [];
  return [
    problem(
      'MixedCollationVersions',
      `a new index or collection with a collation would stop members, because their builds differ: ${groups.join('; ')}`,
      manual('create no collation until all members run the same version from the same source'),
    ),
  ];
}
