/** The production checks of builds and their advisories. A finding without a command is a warning. */

import type { ProductionFinding } from '../../../api/production.ts';
import { DAY, formatList, type Millis } from '../../../base/units.ts';
import { advisoryCount } from '../../../model/display/advisories.ts';
import { messagesOf } from '../../../model/kinds/statusProblem.ts';
import { catalogAgeWarning } from '../../../model/mongodb/advisories.ts';
import { chooseBuild } from '../../../model/mongodb/builds.ts';
import { newestOfSeries } from '../../../model/mongodb/catalog.ts';
import { manualUpdate } from '../../../model/mongodb/patchVersions.ts';
import { compareVersions, seriesOf } from '../../../model/mongodb/series.ts';
import { change, type Failure, patch, pending } from './fixes.ts';
import { type Database, fullName, type Installation } from './observe.ts';

/** Time to plan and rehearse an upgrade. */
const SUPPORT_NOTICE: Millis = 180 * DAY;
const NEWER_CATALOG = 'give the control plane a current and complete catalog with --catalog';

const problemsWith = ({ status }: Database, code: string) =>
  status?.problems?.filter((problem) => problem.code === code) ?? [];

const isUpgrading = ({ status, desired }: Database): boolean =>
  (status?.members ?? []).some(({ version }) => version && compareVersions(version, desired.version) < 0);

export function advisories(database: Database): readonly Failure[] {
  const problems = problemsWith(database, 'CriticalAdvisory');
  if (problems.length === 0) return [];
  const message = messagesOf(problems);
  const { critical = [], fixedBuild } = database.status?.advisories ?? {};
  const updates = (problems[0]?.remedies ?? [])
    .filter(({ field }) => field === 'spec.version')
    .map(({ description }) => description)
    .join('; or ');
  // Without a remedy in spec.version, a better build is already chosen.
  if (updates === '' || isUpgrading(database)) return [pending(database, message)];
  if (fixedBuild !== undefined) {
    const failure = change(database, message, { version: fixedBuild });
    return [{ ...failure, fix: `${updates}: ${failure.fix}` }];
  }
  const acknowledgedAdvisories = [...(database.desired.acknowledgedAdvisories ?? []), ...critical];
  return [
    {
      message,
      fix: `${updates}; or accept the risk: run this, and make the same change in your file`,
      ...patch(database, { maintenance: { acknowledgedAdvisories } }),
    },
  ];
}

/** The best newer build that the database's hosts offer. conda-forge's may be debug builds. */
function releaseBuild(
  { desired, placed }: Database,
  { hostsByName, catalog }: Installation,
): string | undefined {
  const current = desired.version;
  const hosts = placed
    .flatMap(({ host }) => hostsByName.get(host)?.facts ?? [])
    .map((facts) => {
      const better = (versions: readonly string[]): readonly string[] =>
        versions.filter((one) => compareVersions(one, current) > 0 && !facts.conda?.includes(one));
      return {
        ...facts,
        installed: better(facts.executables['mongod'] ?? []),
        installable: better(facts.installable ?? []),
      };
    });
  const request = { series: seriesOf(current) ?? '', current, sharded: desired.sharded !== null };
  const choice = chooseBuild(request, hosts, catalog);
  return choice.kind === 'chosen' ? choice.version : undefined;
}

export function debugBuild(database: Database, installation: Installation): readonly Failure[] {
  if (problemsWith(database, 'DebugBuild').length === 0) return [];
  const message = 'members run a debug build';
  const { desired, status } = database;
  if (status?.members?.some(({ version = desired.version }) => version !== desired.version))
    return [pending(database, message)];
  const offered = releaseBuild(database, installation);
  if (offered !== undefined) return [change(database, message, { version: offered })];
  const version = newestOfSeries(seriesOf(desired.version) ?? '')?.version ?? 'VERSION';
  const fix = `make the vendor's release ${version} available to its hosts; then change your file, or run`;
  return [{ message, fix, ...patch(database, { version }) }];
}

/** One finding for all databases with the same note, because a whole fleet may share it. */
function grouped(
  { databases }: Installation,
  fix: string,
  noteOf: (database: Database) => string | false | undefined,
): readonly ProductionFinding[] {
  return [...Map.groupBy(databases, noteOf)].flatMap(([note, same]) =>
    note ? [{ message: `${formatList(same.map(fullName))}: ${note}`, fix }] : [],
  );
}

/** Why the absence of a critical advisory proves nothing. */
export function unknownFaults(installation: Installation): readonly ProductionFinding[] {
  const { catalog, catalogFailure, now } = installation;
  const cannotKnow = (reason: string | null | undefined, fix: string): readonly ProductionFinding[] =>
    reason ? [{ message: `Belay cannot know every fault: ${reason}`, fix }] : [];
  return [
    ...cannotKnow(
      catalogFailure && `${catalogFailure}; it uses the last good one, of ${catalog.date}`,
      'correct the catalog, or the location in --catalog',
    ),
    ...cannotKnow(
      catalogAgeWarning(catalog, now),
      `check the clock; then upgrade Belay, or ${NEWER_CATALOG}`,
    ),
    ...cannotKnow(
      catalog.incomplete && `the catalog of ${catalog.date} is incomplete: ${catalog.incomplete}`,
      `run the newest patch release, or ${NEWER_CATALOG}`,
    ),
    ...grouped(installation, 'upgrade to a later series', (database) =>
      messagesOf(problemsWith(database, 'EndOfSupport')),
    ),
  ];
}

/** Recommendations, which fail nothing. */
export const updates = (installation: Installation): readonly ProductionFinding[] => [
  ...grouped(
    installation,
    'read its release notes, and set spec.version to it',
    ({ status }) => manualUpdate(status) && `the patch release ${status?.newerVersion} can be installed`,
  ),
  ...grouped(installation, 'plan the upgrade to a later series', ({ status }) => {
    const left = Date.parse(status?.endOfSupport ?? '') + DAY - installation.now;
    return left > 0 && left < SUPPORT_NOTICE && `support for the series ends on ${status?.endOfSupport}`;
  }),
  ...grouped(
    installation,
    'list them with belay catalog VERSION, and run the newest patch release',
    ({ status }) => {
      const { count = 0, critical = [] } = status?.advisories ?? {};
      const lesser = count - critical.length;
      return lesser > 0 && `the build has ${advisoryCount(lesser)} that no alert reports`;
    },
  ),
];
