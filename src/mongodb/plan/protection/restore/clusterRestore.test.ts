import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { placed, sharded } from '../../../../../test/support/plan/fixtures.ts';
import { GIB, MINUTE } from '../../../../base/units.ts';
import type { MemberFacts } from '../../../../protocol/facts.ts';
import type { RecoveryReport } from '../../../../protocol/recovery.ts';
import { withMember } from '../../core/state.ts';
import { isRouter } from '../../core/topology.ts';
import type { Observed } from '../../core/types.ts';
import { applyOutcome } from '../../steps.ts';
import { keptBalancer } from './settings.ts';
import { preparedDirectory, requestIdOf } from './snapshots/preparation.ts';
import { newRestore, withRestore } from './state.ts';
import { restoreStatus } from './status.ts';
import type { RestoreSource } from './types.ts';

const part = { id: 'abc', filesBytes: GIB, oplog: 'def' };
const SOURCE: RestoreSource = {
  namespace: 'default',
  name: 'nightly',
  pbmName: 'snapshot-1',
  physical: false,
  snapshot: { id: 'abc', filesBytes: 3 * GIB },
  storage: 'main',
  prefix: 'p',
  database: 'events',
  replicaSets: [
    { name: 'events-cfg', shardIndex: null, part },
    { name: 'events-s0', shardIndex: 0, part },
    { name: 'events-s1', shardIndex: 1, part },
  ],
  version: '8.0.1',
  fcv: '8.0',
  restoreTo: 10_000,
  restorableUntil: null,
};
const LIVE = { epoch: 0, directory: 0, generation: 0, setAside: [] };

const withBalancerOff = (members: Observed['members']): Observed['members'] =>
  members.map((member) => {
    const { facts } = member;
    if (facts?.database?.kind !== 'reachable' || facts.database.router === undefined) return member;
    const router = { ...facts.database.router, balancer: 'off' } as const;
    return { ...member, facts: { ...facts, database: { ...facts.database, router } } };
  });

/** Two shards, with three members in each replica set, which have begun to prepare a snapshot. */
class Fixture extends BackupFixture {
  constructor() {
    super({}, sharded);
    const request = {
      uid: 'r',
      name: 'back',
      source: SOURCE,
      time: null,
      namespaces: [],
      createdAt: this.now,
    };
    this.observed = { members: this.scene().observed.members, restores: [request], restoreUids: ['r'] };
    this.facts(/./, { recoveries: [], data: LIVE });
    expect(this.next().filter((step) => step.startsWith('prepareData'))).toHaveLength(9);
  }

  /** Null disconnects the agents. */
  facts(names: RegExp, change: Partial<MemberFacts> | null): void {
    const members = (this.observed.members ?? []).map((member) =>
      names.test(member.name)
        ? { ...member, connected: change !== null, facts: member.facts && { ...member.facts, ...change } }
        : member,
    );
    this.observed = { ...this.observed, members };
  }

  report(names: RegExp, report: Partial<RecoveryReport> = {}): void {
    const preparation = this.scene().state.restore?.preparation ?? expect.unreachable();
    const [requestId, directory] = [requestIdOf(preparation), preparedDirectory(preparation)];
    const result = { state: 'succeeded', stage: 'finish', message: '', position: '1', ...report } as const;
    this.facts(names, {
      recoveries: [{ requestId, kind: 'directory', directory, doneBytes: 0, totalBytes: 0, ...result }],
      data: { ...LIVE, setAside: result.state === 'succeeded' ? [directory] : [] },
    });
  }

  /** The members run on the directories that they were told to open. */
  started(names: RegExp): void {
    const { activated } = placed(this.desired).members[0] ?? expect.unreachable();
    for (const { name, data } of this.state.members.filter(({ name }) => names.test(name))) {
      this.state = withMember(this.state, name, { activated });
      this.facts(new RegExp(name), { data: { ...LIVE, ...data, setAside: [0] } });
    }
  }

  /** Performs the next steps, and returns their kinds and members. */
  next(): readonly string[] {
    return this.perform().map((step) => `${step.kind}${'member' in step ? ` ${step.member}` : ''}`);
  }

  /** The distinct data directories that the config servers and shards are to run on. */
  get directories(): readonly number[] {
    const members = this.scene().state.members.filter((member) => !isRouter(member));
    return [...new Set(members.map(({ data }) => data?.directory ?? 0))];
  }

  get status(): ReturnType<typeof restoreStatus> {
    return restoreStatus('r', this.scene(), this.plan());
  }
}

test.each([
  ['fail', (f: Fixture) => f.report(/s1/, { state: 'failed', fault: 'member', message: 'disk error' })],
  ['stay silent', (f: Fixture) => f.facts(/s1/, null)],
])('nothing is switched, and the prepared data is removed, if all members of one shard %s', (_, fault) => {
  const f = new Fixture();
  f.report(/cfg|s0/);
  f.report(/s1/, { state: 'running' });
  expect(f.next()).toEqual([]);
  fault(f);
  f.scene();
  f.now += 16 * MINUTE;
  expect(f.status).toMatchObject({
    state: 'Failed',
    message: expect.stringMatching(/on events-s1-0, events-s1-1, events-s1-2: .*no data was changed/),
  });
  expect(f.directories).toEqual([0]);
  expect(f.next()).toEqual(expect.arrayContaining(['cancelPreparation events-cfg-0']));
});

test('a slow shard is not left out because the others were fast', () => {
  const f = new Fixture();
  f.report(/cfg|s0/);
  f.report(/s1/, { state: 'running' });
  f.scene();
  f.now += 600 * MINUTE;
  expect([f.next(), f.status.state]).toEqual([[], 'Running']);
  f.report(/s1/);
  expect(f.next()).toEqual(['beginRestore']);
});

test('nothing is switched, and the routers start again, if a shard goes silent while they stop', () => {
  const f = new Fixture();
  f.report(/cfg|s\d/);
  expect([...f.next(), ...f.next()]).toEqual(['beginRestore', 'stopRouters', 'stopRouters']);
  f.facts(/s1/, null);
  expect(f.status).toMatchObject({
    state: 'Failed',
    message: expect.stringMatching(/no electable member of events-s1 .*no data was changed/),
  });
  expect(f.directories).toEqual([0]);
  expect(f.next()).toContain('startMember events-mongos-0');
});

test('A12.6 every replica set returns to its live data if one shard goes silent in the switch, and no router starts before', () => {
  const f = new Fixture();
  f.report(/cfg|s\d/);
  expect([...f.next(), ...f.next()]).toEqual(['beginRestore', 'stopRouters', 'stopRouters']);
  const [prepared = 0, ...others] = f.directories;
  f.facts(/s1|cfg-2/, null);
  expect([prepared > 0, others]).toEqual([true, []]);
  const steps = [...f.next()];
  f.started(/cfg-[01]|s0/);
  for (let minute = 0; minute < 4; minute++, f.now += MINUTE) steps.push(...f.next());
  expect(steps).toContain('startMember events-s0-0');
  expect([steps.filter((step) => step.includes('mongos')), f.directories]).toEqual([[], [prepared]]);
  f.now += 2 * MINUTE;
  expect(f.directories).toEqual([0]);
  expect(f.state.restore?.active?.failure?.message).toContain('events-s1-0 has not started');
  expect(f.next()).toEqual(
    expect.arrayContaining(['startMember events-s0-0', 'startMember events-mongos-0']),
  );
});

test('a restore starts the balancer that a running or abandoned backup has stopped', () => {
  const f = new BackupFixture({}, sharded);
  f.add('running', 'Waiting');
  f.perform();
  const { snapshot: _, ...source } = SOURCE;
  const request = { uid: 'r', name: 'back', source, time: null, namespaces: [], createdAt: f.now };
  const members = f.scene().observed.members;
  f.observed = { members: withBalancerOff(members), restores: [{ ...request, previousData: 'Discard' }] };
  expect(keptBalancer(f.scene(), request)).toEqual({ enabled: true });
  f.now += MINUTE;
  expect(f.scene().state.backup?.job).toBeNull();
  expect(keptBalancer(f.scene(), request)).toEqual({ enabled: true });
});

test.each([true, false])(
  'a backup that begins during the check of a restore leaves the balancer enabled: %s',
  (enabled) => {
    const f = new BackupFixture({}, sharded);
    if (!enabled) f.observed = { members: withBalancerOff(f.scene().observed.members) };
    f.add('running', 'Waiting');
    f.perform();
    const request = {
      uid: 'r',
      name: 'back',
      source: SOURCE,
      time: null,
      namespaces: [],
      switches: true,
      keeps: 'directories',
    } as const;
    const checking = withRestore(f.state, { active: newRestore(request, f.now) });
    const step = { kind: 'verifyBackup', restore: 'r', target: 'events', via: 'events-mongos-0' } as const;
    const result = { restore: { balancer: { enabled: false } } };
    const checked = applyOutcome(checking, step, 's1', { kind: 'done', result }, f.now);
    expect(checked.restore?.active?.balancer).toEqual({ enabled });
  },
);

test('a report from before a restore started the balancer is not taken for its setting', () => {
  const f = new BackupFixture({}, sharded);
  const request = {
    uid: 'r',
    name: 'back',
    source: SOURCE,
    time: null,
    namespaces: [],
    switches: true,
    keeps: 'directories',
  } as const;
  const balancer = { enabled: true, autoMerge: false };
  const outcome = { state: 'Succeeded', message: 'restored', at: f.now } as const;
  f.observed = { members: withBalancerOff(f.scene().observed.members), restores: [request] };
  f.state = withRestore(f.state, {
    active: { ...newRestore(request, f.now), stage: 'resumeBalancer', exclusive: false, balancer, outcome },
  });
  expect(f.perform().map(({ kind }) => kind)).toContain('resumeBalancer');
  expect(keptBalancer(f.scene(), request)).toEqual(balancer);
});
