import type { Agents, HostReport } from '../../../channel/agents.ts';
import type { Capabilities } from '../../../model/kinds/platforms.ts';
import type { Observed, State } from '../../plan/core/types.ts';

const withFiles = new WeakMap<readonly HostReport[], readonly HostReport[]>();

/** Filters each list of reports once, so that the reconcile of a database does not visit every host. */
function hostsWithFiles(agents: Agents): readonly HostReport[] {
  const all = agents.hosts();
  const hosts = withFiles.get(all) ?? all.filter(({ facts }) => facts.preserved?.length);
  withFiles.set(all, hosts);
  return hosts;
}

/** The database's preserved files, from the hosts' last reports. A shared host keeps them after its member is gone. */
export function observePreserved(
  agents: Agents,
  { uid, members }: State,
  { volumesOnHostDisk }: Capabilities,
): Pick<Observed, 'preserved'> {
  const hosts = volumesOnHostDisk
    ? hostsWithFiles(agents)
    : members.flatMap(({ host }) => agents.host(host ?? '') ?? []);
  const preserved = hosts.flatMap(
    ({ facts }) =>
      facts.preserved
        ?.filter(({ clusterUid }) => clusterUid === uid)
        .map((files) => ({ ...files, host: facts.name })) ?? [],
  );
  return preserved.length === 0 ? {} : { preserved };
}
