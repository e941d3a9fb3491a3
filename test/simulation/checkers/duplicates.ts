/** S10: A repeated step has no further effect, so a member has at most one service on all hosts. */
import type { Checker } from '../runContext.ts';

export const duplicates: Checker = ({ sim }) => ({
  second: () => {
    const places = new Map<string, string>();
    for (const machine of sim.machines.values()) {
      for (const { id, owner } of machine.disk.services.values()) {
        if (owner === null || owner.installation !== 'world') continue;
        const key = `${owner.clusterUid}/${owner.member}`;
        const other = places.get(key);
        if (other !== undefined)
          sim.trace.fail('S10', `${owner.member} exists twice: ${other} and ${id} on ${machine.name}`);
        places.set(key, `${id} on ${machine.name}`);
      }
    }
  },
});
