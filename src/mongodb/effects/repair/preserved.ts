import type { Agents } from '../../../channel/agents.ts';
import type { Capabilities } from '../../../model/kinds/platforms.ts';
import type { Observed, State } from '../../plan/core/types.ts';

/** The database's preserved files, from the hosts' last reports. A shared host keeps them after its member is gone. */
export function observePreserved(
  agents: Agents,
  { uid, members }: State,
  { volumesOnHostDisk }: Capabilities,
): Pick<Observed, 'preserved'> {
  const hosts = volumesOnHostDisk
    ? agents.hosts()
    : members.flatMap(({ host }) => agents.host(host ?? '') ?? []);
  // Few of a fleet's hosts have any, and `flatMap` over all of them is slow.
  const preserved = hosts
    .filter(({ facts }) => facts.preserved?.length)
    .flatMap(
      ({ facts }) =>
        facts.preserved
          ?.filter(({ clusterUid }) => clusterUid === uid)
          .map((files) => ({ ...files, host: facts.name })) ?? [],
    );
  return preserved.length === 0 ? {} : { preserved };
}
