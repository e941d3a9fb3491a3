/** What the catalog says about the builds of the members: their advisories, and the end of their support. */
import { DAY, formatList } from '../../../base/units.ts';
import { advisoryCount } from '../../../model/display/advisories.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { distributionOf } from '../../../model/mongodb/catalog.ts';
import { endOfSupport, type Fault, faultsOf } from '../../../model/mongodb/faults.ts';
import { compareVersions, seriesOf } from '../../../model/mongodb/series.ts';
import { editSpec, manual, type Remedy } from '../../../model/remedies/remedy.ts';
import { catalogOf, discoveryGap, patchOffers, sourceOf } from '../core/patchOffers.ts';
import type { PlannerInput } from '../core/planner.ts';
import { type ProblemDraft, problem } from '../core/problems.ts';
import { nextRelease } from '../patches/release.ts';

const MAX_CRITICAL = 50;
const MAX_OTHERS = 10;

/** Oldest first. There are two during a change of the version. */
const deployedVersions = ({ state }: PlannerInput): readonly string[] =>
  [...new Set(state.members.flatMap(({ deployedVersion }) => deployedVersion ?? []))].sort(compareVersions);

const allFaults = ({ observed, desired }: PlannerInput, version: string): readonly Fault[] =>
  faultsOf(catalogOf(observed), version, desired.sharded !== null);

const isCritical = ({ desired }: PlannerInput, { id, kind }: Fault): boolean =>
  kind !== 'other' && !desired.acknowledgedAdvisories?.includes(id);

const criticalFaults = (input: PlannerInput, version: string): readonly Fault[] =>
  allFaults(input, version).filter((fault) => isCritical(input, fault));

/** The first release that fixes all of these advisories. Undefined if the catalog knows none. */
function firstFix(faults: readonly Fault[]): string | undefined {
  const fixes = faults.flatMap(({ fixedIn }) => fixedIn ?? []);
  return fixes.length === faults.length ? fixes.sort(compareVersions).at(-1) : undefined;
}

interface Update {
  readonly version: string;
  readonly faultCount: number;
  readonly changesSource: boolean;
}

/** The offer with the fewest critical faults, if it has fewer than `current`. Among equals, one of the same source, and the newest. */
function bestUpdate(input: PlannerInput, current: string): Update | undefined {
  const source = sourceOf(input, current);
  const currentCount = criticalFaults(input, current).length;
  return patchOffers(input, current)
    .map((offer) => ({
      version: offer.version,
      faultCount: criticalFaults(input, offer.version).length,
      changesSource: offer.source !== source || distributionOf(offer.version) !== distributionOf(current),
    }))
    .filter(({ faultCount }) => faultCount < currentCount)
    .sort((a, b) => a.faultCount - b.faultCount || Number(a.changesSource) - Number(b.changesSource))[0];
}

export function advisoryStatus(input: PlannerInput): Pick<MongoDBStatus, 'advisories' | 'endOfSupport'> {
  const versions = deployedVersions(input);
  const [oldest] = versions;
  if (oldest === undefined) return {};
  const lastDay = endOfSupport(catalogOf(input.observed), oldest);
  const support = lastDay === undefined ? {} : { endOfSupport: lastDay };
  const byId = new Map(
    versions.flatMap((version) => allFaults(input, version)).map((fault) => [fault.id, fault]),
  );
  if (byId.size === 0) return support;
  const { critical = [], others = [] } = Object.groupBy(byId.values(), (fault) =>
    isCritical(input, fault) ? 'critical' : 'others',
  );
  const fixedIn = firstFix(critical);
  const update = critical.length > 0 ? bestUpdate(input, oldest) : undefined;
  const advisories = {
    count: byId.size,
    critical: critical.slice(0, MAX_CRITICAL).map(({ id }) => id),
    others: others.slice(0, MAX_OTHERS).map(({ id }) => id),
    ...(fixedIn !== undefined && { fixedIn }),
    ...(update?.faultCount === 0 && !update.changesSource && { fixedBuild: update.version }),
  };
  return { ...support, advisories };
}

export const advisoryWarnings = (input: PlannerInput): readonly ProblemDraft[] => [
  ...deployedVersions(input).flatMap((version) => criticalWarning(input, version)),
  ...supportWarning(input),
];

/** One problem for all faults of a build, so that they raise one alert. */
function criticalWarning(input: PlannerInput, version: string): readonly ProblemDraft[] {
  const faults = criticalFaults(input, version);
  if (faults.length === 0) return [];
  const acknowledge = editSpec(
    'to accept the risk, add the entries of status.advisories.critical to spec.maintenance.acknowledgedAdvisories',
    'spec.maintenance.acknowledgedAdvisories',
  );
  return [
    problem(
      'CriticalAdvisory',
      describeFaults(version, faults),
      ...updateRemedies(input, version, faults),
      acknowledge,
    ),
  ];
}

function describeFaults(version: string, faults: readonly Fault[]): string {
  const [first] = faults;
  if (first?.kind === 'withdrawn') return `MongoDB ${version} was withdrawn: ${first.summary}`;
  const subject =
    distributionOf(version) === 'percona'
      ? `the Community release in Percona Server ${version}`
      : `MongoDB ${version}`;
  return first !== undefined && faults.length === 1
    ? `${subject} has the critical advisory ${first.id}: ${first.summary}`
    : `${subject} has ${faults.length} critical advisories, for faults that need no login or can lose data: ${formatList(faults.map(({ id }) => id))}`;
}

function updateRemedies(input: PlannerInput, version: string, faults: readonly Fault[]): readonly Remedy[] {
  const wanted = input.desired.version;
  const isBetter = (build: string): boolean => criticalFaults(input, build).length < faults.length;
  if (isBetter(wanted)) return [manual(`let the change to ${wanted} finish`)];
  // A change of spec.version would wait for the same window, and would not be reverted if it failed.
  const automatic = nextRelease(input)?.version;
  if (automatic !== undefined && isBetter(automatic))
    return [manual(`let the automatic patch to ${automatic} run`)];
  const update = bestUpdate(input, version);
  const { version: skipped, failure } = input.state.patch?.skipped ?? {};
  const hasFailed = failure !== undefined && update?.version === skipped;
  if (update?.faultCount === 0)
    return [
      hasFailed ? manual(`find out why the patch to ${skipped} failed`) : useOffer(update, faults.length),
    ];
  const offered = update === undefined || hasFailed ? [] : [useOffer(update, faults.length)];
  return [...offered, obtainFix(input, version, faults)];
}

function useOffer({ version, faultCount, changesSource }: Update, currentCount: number): Remedy {
  const remaining =
    faultCount === 0 ? '' : `, which has ${advisoryCount(faultCount, 'critical')} instead of ${currentCount}`;
  const caution = changesSource ? '; it is built by another source, so preview the change first' : '';
  return editSpec(`set spec.version to ${version}${remaining}${caution}`, 'spec.version');
}

function obtainFix(input: PlannerInput, version: string, faults: readonly Fault[]): Remedy {
  const { observed, state } = input;
  const advisories = faults.filter(({ kind }) => kind !== 'withdrawn');
  const fixedIn = firstFix(advisories);
  if (advisories.length > 0 && fixedIn === undefined)
    return editSpec(
      `upgrade to a later series, because ${seriesOf(version)} has no fixed release`,
      'spec.version',
    );
  const release = fixedIn === undefined ? 'another release' : `${fixedIn} or later`;
  const knowsOffers = state.members.every(({ host }) =>
    observed.hosts.some(
      ({ name, connected, installable }) => name === host && connected && installable !== null,
    ),
  );
  const gap = discoveryGap(input, version);
  const cause = knowsOffers
    ? ` (no installation source offers a fixed build${gap === null ? '' : `; ${gap}`})`
    : '';
  return editSpec(
    `make ${release} available to its hosts${cause}, and set spec.version to it`,
    'spec.version',
  );
}

function supportWarning(input: PlannerInput): readonly ProblemDraft[] {
  const [oldest = ''] = deployedVersions(input);
  const lastDay = endOfSupport(catalogOf(input.observed), oldest);
  if (lastDay === undefined || input.now < Date.parse(lastDay) + DAY) return [];
  return [
    problem(
      'EndOfSupport',
      `support for MongoDB ${seriesOf(oldest)} ended on ${lastDay}, so most new faults are neither listed nor fixed for it`,
      editSpec('upgrade to a later series', 'spec.version'),
    ),
  ];
}
