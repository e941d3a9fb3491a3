/** Observes the catalog, and the sources from which the members' hosts get their builds. */

import type { Agents } from '../../../channel/agents.ts';
import type { Desired, Observed, ObservedReleases, State } from '../../plan/core/types.ts';
import type { PatchedFleetIndex } from './patchedFleet.ts';

export interface KnownReleases {
  /** All databases share it. It is replaced when anything in it changes. */
  readonly known: Pick<ObservedReleases, 'catalog' | 'firstSeen'>;
}

export interface ReleaseDeps {
  readonly agents: Agents;
  readonly releases?: KnownReleases;
  readonly patchedFleet?: PatchedFleetIndex;
}

export function observeReleases(
  { agents, releases, patchedFleet }: ReleaseDeps,
  { members }: State,
  { automaticPatches }: Desired,
): Pick<Observed, 'releases'> {
  if (releases === undefined) return {};
  const hosts = members.flatMap(({ host }) => host ?? []);
  const sources = Object.fromEntries(hosts.map((host) => [host, agents.host(host)?.facts]));
  const fleet = automaticPatches && patchedFleet?.fleet;
  return { releases: { ...releases.known, sources, ...(fleet && { fleet }) } };
}
