/** What the operator must know about a project's agents before it gives their pods another image. */
import type { PodAgents } from '../../api/automationStatus.ts';
import { compareVersions } from '../../model/mongodb/series.ts';
import { canProvide } from '../../platforms/hosts/placement/binaries.ts';
import type { ServerDeps } from '../features/pods/pods.ts';

export function podAgents(
  { pods, agents, version }: Pick<ServerDeps, 'pods' | 'agents' | 'version'>,
  project: string,
  { running }: { readonly running: readonly string[] },
): PodAgents {
  const connected = pods
    .agentsOf(project)
    .flatMap(({ host, connected }) => (connected && agents.host(host)?.facts) || []);
  const versions = new Set(connected.map(({ agentVersion }) => agentVersion));
  return {
    version,
    outdated: [...versions].filter((one) => compareVersions(one, version) < 0).sort(),
    canDownload:
      running.length > 0 &&
      connected.every(({ installable = [] }) =>
        running.every((build) => canProvide({ executables: {}, installable }, 'mongod', build)),
      ),
  };
}
