/**
 * WAVES: Only members of different shards restart together, within `maxParallelShards`, and after one shard has the whole
 * change. No such wave begins while a restarted member has not returned, or a mongod has been down for long enough to know.
 */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { Desired, MemberState, State } from '../../../src/mongodb/plan/core/types.ts';
import { membersOf, objectsOf } from '../groundTruth.ts';
import type { Checker } from '../runContext.ts';

/** The peers of a silent member report it after their heartbeats time out. */
const DETECTION: Millis = 20 * SECOND;

export const waves: Checker = ({ sim, scenario }) => {
  if (scenario.kind !== 'parallel') return {};
  const listenedAt = new Map<string, Millis>();

  const hasChange = (member: MemberState, { uid, goal, operation }: State, { version }: Desired): boolean => {
    const found = membersOf(sim, uid).find(
      ({ record }) => record.owner?.member === member.name && record.version === version,
    );
    const config = found?.machine.disk.goalConfigs.get(found.record.id);
    return (
      config !== undefined &&
      config.hash === goal?.roles?.shardServer &&
      (operation?.work.kind !== 'Restart' ||
        !operation.members.includes(member.name) ||
        config.restartToken === operation.uid)
    );
  };

  const problemOf = (wave: readonly MemberState[], state: State, desired: Desired): string | null => {
    const shards = new Set(wave.flatMap(({ shardIndex }) => shardIndex ?? []));
    if (shards.size < wave.length) return 'are not in different shards';
    if (shards.size > (desired.maxParallelShards ?? 1)) return 'exceed the limit';
    const busy = state.members.find(({ stage }) => stage === 'reloading' || stage === 'upgrading');
    if (busy !== undefined) return `do not wait for the restart of ${busy.name}`;
    const mongods = state.members.filter(({ role, stage }) => role !== 'router' && stage === 'active');
    const down = mongods.find(({ name }) => sim.timeline.now - (listenedAt.get(name) ?? 0) > DETECTION);
    if (down !== undefined) return `restart although ${down.name} is down`;
    // A member that is being replaced does not get the change.
    const staying = mongods.filter(({ name }) => !state.members.some((m) => m.replacement?.of === name));
    const sets = Map.groupBy(
      staying.filter(({ role }) => role === 'shardServer'),
      (m) => m.replicaSet,
    );
    return [...sets.values()].some((set) => set.every((m) => hasChange(m, state, desired)))
      ? null
      : 'have had no canary';
  };

  return {
    second: () => {
      for (const { metadata } of objectsOf(sim, 'MongoDB'))
        for (const { record, mongod } of membersOf(sim, metadata.uid))
          if (mongod?.phase === 'listening') listenedAt.set(record.owner?.member ?? '', sim.timeline.now);
    },
    started: (_, provider) => {
      const { plan } = provider;
      provider.plan = (subject, observed, now) => {
        const planned = plan(subject, observed, now);
        const { state, desired } = subject;
        const names = (planned.act?.steps ?? []).flatMap((step) =>
          step.kind === 'reload' || step.kind === 'upgrade' ? step.member : [],
        );
        const wave = state.members.filter(({ name, stage }) => stage === 'active' && names.includes(name));
        const problem = wave.length > 1 ? problemOf(wave, state, desired) : null;
        if (problem !== null) sim.trace.fail('WAVES', `${names.join(', ')} ${problem}`);
        return planned;
      };
    },
  };
};
