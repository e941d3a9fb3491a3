/** The refusal of an upgrade that would leave agents behind. */
import { type BelayError, permanent } from '../../../base/error.ts';
import { formatCount } from '../../../base/units.ts';
import { dedicatedPlatformOf, isAgentTooOld, OLDEST_AGENT } from '../../../protocol/agentVersion.ts';

/** The most hosts that the error lists. Kubernetes shows only the last 2 KiB of a failed container's output. */
const LISTED = 12;

const REMEDIES = {
  hosts: `on each host, install this release and run belay setup agent; this restarts no member`,
  kubernetes: `for pods, run helm rollback, upgrade to ${OLDEST_AGENT} with --set database.image=, and wait until its pods have replaced these, following the remedy of any problem AgentsOutdated (docs/tasks/upgrade-belay.md#if-the-upgrade-stops)`,
  zerops: `for Zerops, run Belay ${OLDEST_AGENT} until it has replaced these agents (docs/tasks/zerops.md#upgrade-the-agents)`,
};

/** The error that names the agents that are too old; null if none is. `versions` has the version of each host's agent. */
export function oldAgentsError(versions: ReadonlyMap<string, string>): BelayError | null {
  const old = [...versions].filter(([, version]) => isAgentTooOld(version)).toSorted();
  if (old.length === 0) return null;
  const listed = old.slice(0, LISTED).map(([host, version]) => `${host} (${version})`);
  if (old.length > LISTED) listed.push(`and ${old.length - LISTED} more`);
  const platforms = new Set(old.map(([host]) => dedicatedPlatformOf(host) ?? 'hosts'));
  return permanent(
    'AgentsTooOld',
    `the upgrade has stopped, because it would leave ${formatCount(old.length, 'agent')} older than ${OLDEST_AGENT} without a control plane: ${listed.join(', ')}. The store is unchanged, so the previous release still opens it`,
    Object.entries(REMEDIES)
      .flatMap(([platform, remedy]) => (platforms.has(platform) ? remedy : []))
      .join('; '),
  );
}
