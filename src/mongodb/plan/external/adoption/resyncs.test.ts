import { expect, test } from 'vitest';
import { desired, facts, observed, placed } from '../../../../../test/support/plan/fixtures.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { views } from '../../core/interpret.ts';
import { healthyPeer } from '../../core/prediction/recovery.ts';
import { withFailure, withReplicaSet } from '../../core/state.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { withoutRuntime } from '../../lifecycle/provisioning/runtimes.ts';
import { advance } from '../../updateState.ts';
import { ADOPTION_STEPS } from './steps.ts';
import { nextOfAdoption } from './takeover.ts';
import { withStage } from './update.ts';

const voter = (name: string, _id: number): ConfigMember => ({
  _id,
  host: `${name}:27017`,
  votes: 1,
  priority: 1,
});
const [PRIMARY, SECONDARY] = [voter('old0', 10), voter('old1', 11)];
const ARBITER = { ...voter('old2', 12), priority: 0, arbiterOnly: true };
const LOST = voter('db1', 0);

function inPods(count: number, persistent = true): Desired {
  const processes = Array.from({ length: count }, (_, i) => ({ hostname: `db${i + 1}`, port: 27017 }));
  const kubernetes = {
    project: 'p',
    groups: [{ replicaSet: 'orders', processes }],
    persistent,
    retained: false,
  };
  return desired({ platform: 'kubernetes', kubernetes, adoption: { seeds: [PRIMARY.host] } }, count);
}

/** At the stage Moving, the agent of the first pod has refused to start it without its volume. */
function afterLoss(want: Desired): State {
  const original = [PRIMARY, SECONDARY, ARBITER];
  const moving: State = {
    ...withReplicaSet(placed(want), 'orders', { initiating: true }),
    adoption: { stage: 'Moving', original, users: 'created', sent: [], arbiterRemoved: true },
  };
  return withFailure(withoutRuntime(moving, 'orders-0'), 'import', 'orders-0', 'VolumeNotFound', '', 0);
}

function inspected(state: State, members: readonly ConfigMember[], down = [LOST.host]): Observed {
  const peers = members.map(({ _id, host }) => ({
    ...healthyPeer(_id, host, host === PRIMARY.host),
    ...(down.includes(host) && { state: 'DOWN' as const, healthy: false }),
  }));
  const shared = {
    initiated: true,
    term: 1,
    primary: PRIMARY.host,
    config: { _id: 'orders', version: 9, members },
    replication: { defaultWriteConcern: 'majority' },
    peers,
  };
  const reports = peers
    .filter(({ healthy }) => healthy)
    .map(({ host, state: role }) => ({
      host,
      database: facts(state.members[0]!, { ...shared, state: role, writablePrimary: role === 'PRIMARY' })
        .database!,
    }));
  return observed({ adoption: { via: 'db1', members: reports } });
}

/** Applies the takeover's reconfigurations until it waits. */
function play(want: Desired, rows: readonly ConfigMember[], down?: string[]) {
  let [state, members] = [afterLoss(want), rows];
  const changes: string[] = [];
  for (;;) {
    const seen = inspected(state, members, down);
    state = advance(state, want, seen, 0);
    const next = nextOfAdoption({ state, desired: want, observed: seen, now: 0, all: views(state, seen) });
    if (next === 'done' || next.kind !== 'act') return { state, members, changes };
    const [step] = next.steps;
    if (step?.kind !== 'changeMembers') throw new Error(next.detail);
    expect(state.members[0]?.volumeId).toBe('v-orders-0');
    changes.push(next.detail.replace(/:.*/, ''));
    state = ADOPTION_STEPS.changeMembers.onIntent(state, step, { stepId: 'step', now: 0 });
    members = step.config.members;
  }
}

const REJOINS = ['make orders-0 a hidden member without a vote', 'remove orders-0'];

test.each([
  ['the last vote but the primary', 3, true, [PRIMARY, LOST, voter('db2', 1), voter('db3', 2)]],
  ['the only new vote', 1, true, [PRIMARY, SECONDARY, LOST]],
  ['no claim', 1, false, [PRIMARY, SECONDARY, LOST]],
])('a pod with %s loses its vote and leaves before it starts empty', (_, count, persistent, rows) => {
  const { state, changes } = play(inPods(count, persistent), rows);
  expect(changes).toEqual(REJOINS);
  expect(state).toMatchObject({ retries: [], adoption: { stage: 'Moving' } });
  expect(state.members[0]).toMatchObject({ stage: 'planned', volumeId: null });
});

test('a pod does not start empty while its vote cannot be removed', () => {
  const { state, changes } = play(inPods(1), [PRIMARY, SECONDARY, LOST], [LOST.host, SECONDARY.host]);
  expect([changes, state.members[0]?.volumeId]).toEqual([[], 'v-orders-0']);
});

test('an abort brings back the arbiter after the only new member has lost its vote', () => {
  const want = inPods(1);
  const { state, members } = play(want, [PRIMARY, SECONDARY, LOST]);
  const aborting = advance(withStage(state, 'Aborting'), want, inspected(state, members), 0);
  expect(aborting.adoption?.original).toEqual([PRIMARY, SECONDARY, ARBITER]);
});
