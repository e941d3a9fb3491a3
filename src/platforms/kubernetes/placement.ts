import { err, ok } from '../../base/result.ts';
import { podHostName } from '../../channel/dedicatedHosts.ts';
import { seriesOf } from '../../model/index.ts';
import { editSpec } from '../../model/remedies/remedy.ts';
import { blocked, wait } from '../../mongodb/plan/core/planner.ts';
import { isRouter } from '../../mongodb/plan/core/topology.ts';
import type { Observed, ObservedHost } from '../../mongodb/plan/core/types.ts';
import { firstVersion } from '../../mongodb/plan/core/versions.ts';
import type { Placement } from '../../mongodb/plan/lifecycle/provisioning/types.ts';
import { canProvide } from '../hosts/placement/binaries.ts';
import type { Machine } from '../hosts/placement/machine.ts';

export type Pod = ObservedHost & Pick<Machine, 'executables' | 'installable'>;

/** Each member goes to the pod of its process, once that pod's agent is connected and can provide the binary. */
export const placeInPods: Observed['place'] = ({ observed, desired, state }, members) => {
  const placed = new Map<string, Placement>();
  for (const member of members) {
    const { hostname = '', port = 0 } = member.process ?? {};
    const host = podHostName(desired.kubernetes?.project ?? '', hostname);
    const pod = (observed.hosts as readonly Pod[]).find(({ name }) => name === host);
    const waiting = (detail: string) => err(wait('NoHostAvailable', detail, member.name));
    if (!pod?.connected) return waiting(`waiting for the agent of pod ${hostname} to connect`);
    const product = isRouter(member) ? 'mongos' : 'mongod';
    const version = firstVersion(desired, state, member);
    if (!canProvide(pod, product, version)) {
      const offered = [...new Set([...(pod.executables[product] ?? []), ...(pod.installable ?? [])])];
      if (pod.installable === null || offered.some((build) => seriesOf(build) === version))
        return waiting(`choosing a build of MongoDB ${version}`);
      const detail = `the pods do not have ${product} ${version} and cannot install it (available: ${offered.sort().join(', ') || 'none'})`;
      const fix =
        'change spec.version, use an image with that version, or set BELAY_INSTALL_MIRROR in the pods';
      return err(blocked('NoExecutables', detail, editSpec(fix, 'spec.version')));
    }
    placed.set(member.name, { host, address: hostname, port, portFixed: true });
  }
  return ok(placed);
};
