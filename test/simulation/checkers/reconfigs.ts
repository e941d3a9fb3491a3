/**
 * S5: A reconfiguration changes at most one vote, never lowers the version and is not forced. Members join without a
 * vote and with priority 0.
 */
import {
  compareConfigs,
  NO_TERM,
  type ReplicaSetConfig,
  voters,
} from '../../../simulator/src/member/config.ts';
import type { Checker } from '../runContext.ts';

export const reconfigs: Checker = ({ sim }) => {
  const newest = new Map<string, ReplicaSetConfig>();
  return {
    member: (mongod, outputs) => {
      for (const output of outputs) {
        if (output.kind !== 'saveConfig') continue;
        const { config } = output;
        const id = config.settings.replicaSetId ?? '';
        const before = newest.get(id);
        if (before !== undefined && compareConfigs(config, before) <= 0) continue;
        newest.set(id, config);
        const problem = before === undefined ? null : problemOf(before, config);
        if (problem !== null)
          sim.trace.fail('S5', `${mongod.host} ${config.version}/${config.term}: ${problem}`);
      }
    },
  };
};

function problemOf(before: ReplicaSetConfig, after: ReplicaSetConfig): string | null {
  if (after.version < before.version) return `its version fell from ${before.version}`;
  if (after.term === NO_TERM) return 'it was forced';
  const names = (config: ReplicaSetConfig): readonly string[] => voters(config).map((member) => member.host);
  const [was, is] = [names(before), names(after)];
  const changed = [...was.filter((v) => !is.includes(v)), ...is.filter((v) => !was.includes(v))];
  if (changed.length > 1) return `${changed.join(', ')} change their votes at once`;
  const known = new Set(before.members.map((member) => member.host));
  // Belay does not rely on the server's `newlyAdded`.
  const joined = after.members.find((m) => !known.has(m.host) && (m.votes > 0 || m.priority > 0));
  return joined === undefined ? null : `${joined.host} joins with a vote or a priority`;
}
