import { expect, test } from 'vitest';
import { host, observed, ref, requested, sharded } from '../../../../../test/support/plan/fixtures.ts';
import { MINUTE } from '../../../../base/units.ts';
import type { Plan, Step } from '../../core/decisions.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import type { Model } from '../../core/prediction/model.ts';
import { initialState, withFailure } from '../../core/state.ts';
import type { Desired, Observed } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { detailedPreview, perform } from '../../preview/preview.ts';
import { targetOf } from '../../steps.ts';
import { advance } from '../../updateState.ts';

const [OLD, NEW] = ['8.0.29-13', '8.0.32-14'];
const executables = { mongod: [OLD, NEW], mongos: [OLD, NEW] };

/** Four shards on three hosts. Steps succeed as predicted, but the members in `down` have exited. */
class Cluster {
  model: Model;
  down: readonly string[] = [];
  now = 60 * MINUTE;

  constructor(change: Partial<Desired> = {}) {
    const desired = sharded({ version: OLD, maxParallelShards: 4, ...change }, { shards: 4 });
    const hosts = ['db1', 'db2', 'db3'].map((name) => host(name, { executables }));
    const created = detailedPreview(observed({ hosts }), desired, initialState(desired), 0);
    this.model = { desired, state: created.state, observed: created.observed };
  }

  apply(change: Partial<Desired>): this {
    const { desired } = this.model;
    this.model = { ...this.model, desired: { ...desired, ...change, generation: desired.generation + 1 } };
    return this;
  }

  request(spec: object): this {
    const requests = [requested({ ...ref, ...spec } as OperationRequest['spec'])];
    this.model = { ...this.model, observed: { ...this.model.observed, requests } };
    return this;
  }

  #observe(): Observed {
    const process = {
      kind: 'exited',
      since: 0,
      exitCode: 1,
      signal: null,
      failures: 1,
      nextStartAt: 1,
      message: 'crashed',
    } as const;
    const members = this.model.observed.members.map((m) =>
      m.facts && this.down.includes(short(m.name))
        ? { ...m, facts: { ...m.facts, process, database: null } }
        : m,
    );
    return { ...this.model.observed, members };
  }

  plan(): Plan {
    const { desired, state } = this.model;
    this.now += MINUTE;
    this.model = { ...this.model, state: advance(state, desired, this.#observe(), this.now) };
    return plan(this.#observe(), desired, this.model.state, this.now);
  }

  /** Runs until there is no step, or up to and including `last`. */
  run(last?: string): readonly string[] {
    const lines: string[] = [];
    for (let { act } = this.plan(); act !== null && lines.length < 200; { act } = this.plan()) {
      this.model = perform(this.model, act.steps, this.now);
      lines.push(lineOf(act.steps));
      if (lines.at(-1) === last) break;
    }
    return lines;
  }
}

const short = (name: string): string => name.replace('events-', '');
const lineOf = (steps: readonly Step[]): string =>
  [steps[0]?.kind, ...steps.map(targetOf).map(short)].join(' ');

function waves(verb: string, ...sets: readonly string[]): readonly string[] {
  const restart = (index: number): string => [verb, ...sets.map((set) => `${set}-${index}`)].join(' ');
  return [restart(2), restart(1), `stepDown ${sets.join(' ')}`, restart(0)];
}

test.each([
  [1, [['s1'], ['s2'], ['s3']]],
  [2, [['s1', 's2'], ['s3']]],
  [4, [['s1', 's2', 's3']]],
])('A8.2 with maxParallelShards %i, the canary is followed by %j', (maxParallelShards, groups) => {
  const cluster = new Cluster({ maxParallelShards }).apply({ version: NEW });
  expect(cluster.run()).toEqual([
    'stopBalancer balancer',
    ...[['cfg'], ['s0'], ...groups].flatMap((sets) => waves('upgrade', ...sets)),
    'upgrade mongos-1',
    'upgrade mongos-0',
    'startBalancer balancer',
  ]);
  expect(cluster.model.state.parallelRollout).toBeUndefined();
});

test.each<[string, number, (cluster: Cluster) => Cluster]>([
  ['a restart', 1, (c) => c.request({ type: 'Restart', members: [] })],
  ['a keyfile rotation', 2, (c) => c.request({ type: 'RotateKeyfile' })],
  ['a certificate rotation', 1, (c) => c.request({ type: 'RotateTLS' })],
  ['a password rotation', 2, (c) => c.request({ type: 'RotateUsers', users: [] })],
  ['turning TLS off', 3, (c) => c.apply({ tlsMode: 'disabled' })],
  ['a change to X.509', 3, (c) => c.apply({ internalCluster: 'X509' })],
])('%s has a canary and three waves in each of %i phases', (_, phases, begin) => {
  const cluster = begin(new Cluster());
  const widths = cluster.run().map((line) => line.match(/ s\d-\d/g)?.length ?? '');
  expect(widths.join('')).toBe('111333'.repeat(phases));
  expect(cluster.plan().converged).toBe(true);
});

test('a shard that the change does not affect is no canary', () => {
  const members = ['events-s1-2', 'events-s2-2', 'events-s3-2'];
  expect(new Cluster().request({ type: 'Restart', members }).run().slice(1, -1)).toEqual([
    'reload s1-2',
    'reload s2-2 s3-2',
  ]);
});

test.each([
  ['s2-2', 'upgrade s1-2 s2-2 s3-2', 'DisruptionInProgress'],
  ['s0-2', 'upgrade s1-2 s2-2 s3-2', 'ClusterNotHealthy'],
  ['cfg-2', 'upgrade s1-2 s2-2 s3-2', 'ClusterNotHealthy'],
  ['s1-2', 'upgrade s1-1 s2-1 s3-1', 'WouldLoseMajority'],
  ['s0-2', 'upgrade s1-0 s2-0 s3-0', 'ClusterNotHealthy'],
])('if %s fails after "%s", nothing restarts until it returns', (member, last, reason) => {
  const cluster = new Cluster().apply({ version: NEW });
  cluster.run(last);
  cluster.down = [member];
  expect(cluster.run()).toEqual([]);
  expect(cluster.plan().waits.map(({ on }) => on)).toContain(reason);
  cluster.down = [];
  expect(cluster.run().at(-1)).toBe('startBalancer balancer');
});

test('a failed step is retried alone', () => {
  const cluster = new Cluster().apply({ version: NEW });
  cluster.run('upgrade s0-0');
  const state = withFailure(
    cluster.model.state,
    'upgrade',
    'events-s2-2',
    'OperationFailed',
    'no',
    cluster.now,
  );
  cluster.model = { ...cluster.model, state };
  expect(cluster.run()[0]).toBe('upgrade s2-2');
});

test('a member that is already down gets the change before the canary, and alone', () => {
  const cluster = new Cluster().apply({ version: NEW });
  cluster.down = ['s3-1'];
  expect(cluster.run().slice(5)).toEqual(['upgrade s3-1']);
});

test('a member that is down does not hold up a restart within one other shard', () => {
  const cluster = new Cluster().request({ type: 'Restart', members: ['events-s1-2'] });
  cluster.down = ['s3-1'];
  expect(cluster.run()).toContain('reload s1-2');
});

test.each<[string, Partial<Desired>, Partial<Desired>]>([
  ['upgrade', { version: OLD }, { version: NEW }],
  ['upgrade', { version: NEW }, { version: OLD }],
  ['upgrade', { version: OLD, maxParallelShards: 1 }, { version: NEW, maxParallelShards: 4 }],
  ['reload', { certificateDomains: [] }, { certificateDomains: ['a.test'] }],
  [
    'reload',
    { certificateDomains: [], maxParallelShards: 1 },
    { certificateDomains: ['a.test'], maxParallelShards: 4 },
  ],
])('the failed members of a wave get one %s when the spec returns to %j', (verb, good, bad) => {
  const cluster = new Cluster(good).apply(bad);
  cluster.run(`${verb} s1-2 s2-2 s3-2`);
  cluster.down = ['s1-2', 's3-2'];
  expect(cluster.run()).toEqual([]);
  expect(cluster.apply(good).run()).toEqual([`${verb} s1-2 s3-2`]);
  cluster.down = [];
  cluster.run();
  expect(cluster.plan().converged).toBe(true);
});
