/** Admission of changes to a Host's `spec.lost`. */

import type { Problem } from '../../base/error.ts';
import { isDedicatedHost } from '../../channel/dedicatedHosts.ts';
import type { StoredObject } from '../../engine/store.ts';
import { isKind } from '../../engine/store.ts';
import { booleanAt } from '../../model/schema/paths.ts';
import { formerMembers, isDeclaredLost } from '../../mongodb/effects/repair/lostHosts.ts';
import type { ApiDeps } from '../deps.ts';

type Deps = Pick<ApiDeps, 'agents' | 'informer'>;

export async function lostHostProblems(
  deps: Deps,
  document: unknown,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  const lost = booleanAt(document, 'spec', 'lost') === true;
  if (!isKind(current, 'Host') || lost === isDeclaredLost(current)) return [];
  const { name } = current.metadata;
  const message = lost ? declarationProblem(deps, name) : await returnProblem(deps, name);
  return message === null ? [] : [{ path: 'spec.lost', message }];
}

function declarationProblem({ agents }: Deps, host: string): string | null {
  if (isDedicatedHost(host))
    return `${host} is a pod or service that its platform recreates; resync its member instead`;
  return agents.host(host)?.connected
    ? `host ${host} is connected; to move its members, use belay host drain`
    : null;
}

/** Former members are stopped only while the host is marked as lost. */
async function returnProblem(deps: Deps, host: string): Promise<string | null> {
  if (!deps.agents.host(host)?.connected)
    return `must stay true until host ${host} reconnects and its former members are stopped; start its agent, or delete the host`;
  const running = await formerMembers(deps, host);
  return running.length === 0
    ? null
    : `the former members on host ${host} are still being stopped; try again shortly`;
}
