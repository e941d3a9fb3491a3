/** A8.2: An upgrade takes the config servers, the shards and the routers in that order. Unregistered shards are exempt. */

import type { StoredObject } from '../../../src/engine/store.ts';
import type { ServiceSpec } from '../../../src/protocol/goalConfig.ts';
import {
  clusterByUid,
  configOf,
  membersOf,
  type Part,
  partOf,
  registeredSets,
  routersOf,
  setsOf,
  specOf,
  type TrueMember,
  userSetOf,
} from '../groundTruth.ts';
import type { Checker } from '../runContext.ts';
import type { Simulation } from '../simulation.ts';

export const upgradeOrder: Checker = ({ sim }) => ({
  effect: (machine, effect) => {
    if (effect.kind !== 'operate' || effect.operation.kind !== 'deploy') return;
    const { serviceId, spec } = effect.operation;
    const record = machine.disk.services.get(serviceId);
    const object = clusterByUid(sim, spec.owner.clusterUid);
    if (record === undefined || record.version === spec.version || object === null) return;
    if (specOf(object).type !== 'ShardedCluster') return;
    const part = partOf(spec.owner);
    const together = registeredSets(sim, object);
    if (record.version === null) return checkNewRouter(sim, object, together, spec);
    if (part !== routersOf(object) && !together.includes(part)) return;
    const own = membersOf(sim, part).find((member) => member.record === record);
    if (own !== undefined && !counts(sim, part, own)) return;
    for (const before of partsBefore(object, part)) {
      if (!together.includes(before)) continue;
      const late = membersOf(sim, before).find(
        (member) => member.record.version !== spec.version && counts(sim, before, member),
      );
      if (late === undefined) continue;
      const why = `${late.record.hostname} has ${late.record.version}`;
      sim.trace.fail('A8.2', `${spec.owner.member} takes ${spec.version} while ${why}`);
    }
  },
});

/** A new router has no newer major version than any server. */
function checkNewRouter(
  sim: Simulation,
  object: StoredObject,
  together: readonly Part[],
  { owner, version }: ServiceSpec,
): void {
  if (partOf(owner) !== routersOf(object)) return;
  for (const set of together) {
    const late = membersOf(sim, set).find(
      (member) => counts(sim, set, member) && majorOf(member.record.version) < majorOf(version),
    );
    if (late === undefined) continue;
    const why = `${late.record.hostname} has ${late.record.version}`;
    sim.trace.fail('A8.2', `${owner.member} begins with ${version} while ${why}`);
  }
}

const majorOf = (version: string | null): number => Number.parseInt(version ?? '', 10);

function partsBefore(object: StoredObject, part: Part): readonly Part[] {
  if (part === routersOf(object)) return setsOf(object);
  return part === userSetOf(object) ? [] : [userSetOf(object)];
}

/** Members that are joining or have left do not count. */
function counts(sim: Simulation, part: Part, { record }: TrueMember): boolean {
  if (record.version === null) return false;
  const host = `${record.address}:${record.port}`;
  const config = configOf(sim, part);
  if (part.endsWith('-mongos')) return true;
  return config?.members.some((row) => row.host === host && row.votes > 0) === true;
}
