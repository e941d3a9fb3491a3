/** Warnings about the builds that members run. */
import { formatList } from '../../../base/units.ts';
import { advisoriesFor } from '../../../model/mongodb/advisories.ts';
import { newestOfSeries } from '../../../model/mongodb/catalog.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import { editSpec } from '../../../model/remedies/remedy.ts';
import { type Notice, warning } from '../core/notices.ts';
import type { PlannerInput } from '../core/planner.ts';

export const buildWarnings = (input: PlannerInput): readonly Notice[] => [
  ...advisoryWarnings(input),
  ...debugWarnings(input),
];

function example(version: string): string {
  const pin = newestOfSeries(seriesOf(version) ?? '');
  return pin === undefined ? '' : `, such as ${pin.version}`;
}

function advisoryWarnings({ state, desired }: PlannerInput): readonly Notice[] {
  const versions = new Set(state.members.flatMap(({ deployedVersion }) => deployedVersion ?? []));
  return [...versions].flatMap((version) =>
    advisoriesFor(version, desired.sharded !== null).map(({ id, risk, fixedIn }) =>
      warning(
        'CriticalAdvisory',
        `MongoDB ${version} is under the critical advisory ${id}: ${risk}`,
        editSpec(`set spec.version to ${fixedIn} or later${example(version)}`, 'spec.version'),
      ),
    ),
  );
}

function debugWarnings({ all, desired }: PlannerInput): readonly Notice[] {
  const names = all.filter(({ facts }) => facts?.debugBuild).map(({ member }) => member.name);
  if (names.length === 0) return [];
  return [
    warning(
      'DebugBuild',
      `MongoDB is a debug build on ${formatList(names)}, which is slower than a release build`,
      editSpec(`for production, set spec.version to a vendor's release${example(desired.version)}`, 'spec.version'),
    ),
  ];
}
