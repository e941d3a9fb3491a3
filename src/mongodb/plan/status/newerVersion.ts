/** The newest patch release that a database could run now. It comes from the agents' reports, never from Belay's catalog. */
import { distributionOf } from '../../../model/mongodb/catalog.ts';
import { compareVersions, seriesOf } from '../../../model/mongodb/series.ts';
import { isAdopting } from '../core/activity/adoption.ts';
import { isRouter } from '../core/topology.ts';
import type { Desired, MemberState, Observed, State } from '../core/types.ts';

interface Input {
  readonly observed: Observed;
  readonly desired: Desired;
  readonly state: State;
}

/** The builds that a member's host has, or that its sources list. None while its agent is disconnected. */
function buildsFor(member: MemberState, { hosts }: Observed): readonly string[] {
  const host = hosts.find(({ name }) => name === member.host);
  if (host?.connected !== true) return [];
  return [...(host.executables?.[isRouter(member) ? 'mongos' : 'mongod'] ?? []), ...(host.installable ?? [])];
}

/** Of the same series and distribution as the spec's version, and on offer for every member. */
export function newerVersionStatus({ observed, desired, state }: Input): { readonly newerVersion?: string } {
  const { version } = desired;
  const [first] = state.members;
  if (first === undefined || isAdopting(state) || desired.deleting !== null) return {};
  const [newerVersion] = buildsFor(first, observed)
    .filter((build) => seriesOf(build) === seriesOf(version) && compareVersions(build, version) > 0)
    .filter((build) => distributionOf(build) === distributionOf(version))
    .filter((build) => state.members.every((member) => buildsFor(member, observed).includes(build)))
    .sort((a, b) => compareVersions(b, a));
  return newerVersion === undefined ? {} : { newerVersion };
}
