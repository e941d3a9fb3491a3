/** The oldest agent that the control plane works with. */
import { compareVersions } from '../model/mongodb/series.ts';

/** The release before this one. Each release raises it, and empties the table in `features.ts`. */
export const OLDEST_AGENT = '0.8.0';

/** Whether the control plane refuses an agent that reports this version. */
export const isAgentTooOld = (version: string): boolean => compareVersions(version, OLDEST_AGENT) < 0;

/** The code of the Host's finding, and of the database's problem. */
export const AGENT_TOO_OLD = 'AgentTooOld';

/** How to upgrade an agent on each platform, by the suffix of a dedicated host's name. */
const PLATFORM_FIXES: Readonly<Record<string, string>> = {
  kubernetes:
    'upgrade the Helm release with --set database.image= and delete such pods one at a time, the primary last; each returns on its volume with a new agent',
  zerops:
    'delete the runtimes of such members one at a time, the primary last; Belay recreates each on its volume with a new agent (docs/tasks/zerops.md#upgrade-the-agents)',
};

/** Says that a host's agent is refused, and how to upgrade it. */
export function tooOldAgent(
  host: string,
  version: string,
): { readonly message: string; readonly fix: string } {
  return {
    message: `the agent on ${host} is refused, because its version ${version} is older than ${OLDEST_AGENT}; its members keep running, but Belay cannot manage or back them up`,
    fix:
      PLATFORM_FIXES[dedicatedPlatformOf(host) ?? ''] ??
      `on ${host}, install the control plane's release of Belay and run belay setup agent, which restarts no member`,
  };
}

/** The platform that has started a host for one database. */
export const dedicatedPlatformOf = (host: string): string | undefined =>
  /\.[0-9a-f]{16}\.(kubernetes|zerops)$/.exec(host)?.[1];
