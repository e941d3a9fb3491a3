import { expect, test } from 'vitest';
import { desired } from '../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../test/support/plan/play.ts';
import { CLUSTER_AUTH_MODES } from '../../../model/mongodb/clusterAuth.ts';
import { clusterAuthWarnings, updateClusterAuth } from '../changes/clusterAuth/mode.ts';
import { assignedAuthMode } from '../core/clusterAuth.ts';
import { configFingerprint } from '../core/configInputs.ts';
import { views } from '../core/interpret.ts';
import { withViews } from '../core/planner.ts';
import type { Desired, Observed, ObservedMember } from '../core/types.ts';
import { preview } from '../preview/preview.ts';
import { beginStops, trackStops, withStopAccepted } from '../protection/restore/separation.ts';
import { adoptRunningConfigs, markRestored } from '../repair/restoredState.ts';

const X509: Desired = { ...desired(), internalCluster: 'X509' };

class Change extends Play {
  users: Observed['users'] = [];
  /** Overrides the mode that a member reports. */
  readonly reports = new Map<string, string>();

  constructor(want = X509) {
    super(desired());
    this.desired = want;
  }

  override reading(): Observed {
    const observed = super.reading();
    const members = observed.members.map((m, i): ObservedMember => {
      const configVersion = this.state.members[i]?.activated?.configVersion ?? 0;
      if (m.facts?.database?.kind !== 'reachable')
        return { ...m, facts: m.facts && { ...m.facts, configVersion } };
      const clusterAuthMode = this.reports.get(m.name) ?? this.modes[i] ?? '';
      return {
        ...m,
        facts: { ...m.facts, database: { ...m.facts.database, clusterAuthMode } },
      };
    });
    return { ...observed, members, users: this.users };
  }

  get modes(): readonly string[] {
    return this.state.members.map(assignedAuthMode);
  }

  get warnings(): readonly unknown[] {
    const [observed, { state, now, desired }] = [this.reading(), this];
    return clusterAuthWarnings({ observed, state, now, desired, all: views(state, observed) });
  }

  /** Any two members can connect at all times, and each can start. */
  override pass(): string {
    const line = super.pass();
    const places = this.state.members.map((m) => CLUSTER_AUTH_MODES.indexOf(assignedAuthMode(m)));
    expect(Math.max(...places) - Math.min(...places)).toBeLessThan(2);
    if (Math.max(...places) > 0)
      for (const { activated } of this.state.members) expect(activated?.tlsMode).toMatch(/prefer|require/);
    return line;
  }

  until(mode: string): void {
    for (let i = 0; i < 100 && !this.modes.includes(mode); i++) this.pass();
    expect(this.modes).toContain(mode);
  }

  end(mode: string): number {
    this.lines.length = 0;
    const lines = this.toTheEnd(200);
    expect([lines.at(-1), ...this.modes]).toEqual(['converged', mode, mode, mode]);
    return lines.filter((line) => line.startsWith('reload')).length;
  }
}

test('the fingerprint of a member with a keyfile names no mode', () => {
  expect(configFingerprint(desired())).not.toContain('clusterAuth');
});

test('B2.14 each direction restarts each member three times, as its plan shows', () => {
  const set = new Change();
  for (const [want, mode] of [
    [X509, 'x509'],
    [desired(), 'keyFile'],
  ] as const) {
    set.desired = want;
    const { steps, converges } = preview(set.reading(), want, set.state, set.now);
    const reasons = steps.filter(({ verb }) => verb === 'reload').map(({ reason }) => reason);
    expect([converges, reasons]).toEqual([true, Array(9).fill('ClusterAuthChanged')]);
    expect(set.end(mode)).toBe(9);
  }
  expect(set.state.clusterAuth).toBeUndefined();
});

test.each([
  ['sendKeyFile', 1],
  ['sendX509', 4],
  ['x509', 7],
])('a change of mind when one member has %s takes %i restarts', (mode, restarts) => {
  const set = new Change();
  set.until(mode);
  set.desired = desired();
  expect(set.end('keyFile')).toBe(restarts);
});

test('the next stage waits for a member that reports another mode, or nothing', () => {
  const set = new Change();
  set.reports.set('orders-1', 'keyFile');
  expect(set.toTheEnd(40).at(-2)).toBe('wait WaitingForMembers');
  set.reports.clear();
  set.lose('db2');
  set.toTheEnd(10);
  expect(set.state.clusterAuth).toEqual({ mode: 'sendKeyFile', from: 'keyFile' });
  set.lose('db2', false);
  set.end('x509');
});

test('TLS is disabled after X.509, and enabled before it', () => {
  const set = new Change();
  set.end('x509');
  set.desired = desired({ tlsMode: 'disabled' });
  set.end('keyFile');
  expect(set.state.goal?.tlsMode).toBe('disabled');
  set.desired = X509;
  set.end('x509');
});

test('no member restarts while other certificates would pass as members', () => {
  const set = new Change();
  const username = `CN=app,OU=apps,OU=${set.state.uid},O=Belay`;
  const user = { uid: 'u', name: 'app', username, db: '$external', roles: [], deleting: false };
  set.users = [{ ...user, skipped: true, passwordRef: null, passwordFingerprint: null }];
  expect(set.toTheEnd()).toEqual(['blocked X509Unavailable']);
});

test('a database that has run without the field only warns', () => {
  const set = new Change({ ...desired(), internalCluster: 'deferred' });
  expect(set.end('keyFile')).toBe(0);
  expect(set.warnings).toMatchObject([{ code: 'NotEnforced' }]);
});

test('a store from before the change continues from the mode that the members have', () => {
  const set = new Change();
  const backup = markRestored(set.state, 1e12);
  set.end('x509');
  const observed = set.reading();
  const members = observed.members.map((m, i): ObservedMember => {
    const { activated, deployedVersion } = set.state.members[i]!;
    return { ...m, facts: { ...m.facts!, assigned: { ...activated!, version: deployedVersion! } } };
  });
  set.state = adoptRunningConfigs(backup, { ...observed, members });
  set.desired = desired();
  expect(set.end('keyFile')).toBe(9);
});

function stopping(): Change {
  const set = new Change();
  set.end('x509');
  set.state = { ...set.state, ...beginStops(set.state, set.now) };
  for (const { name } of set.state.members) set.state = withStopAccepted(set.state, name);
  return set;
}
const tracked = (set: Change, after = 0): Change['state'] =>
  trackStops(withViews({ state: set.state, desired: X509, observed: set.reading(), now: set.now + after }));

test('a restore keeps X.509 once every member has stopped', () => {
  const set = stopping();
  set.crashing = new Set([0, 1]);
  expect(tracked(set)).toBe(set.state);
  set.crashing.add(2);
  expect(tracked(set).clusterAuth).toEqual({ mode: 'x509' });
});

test('a restore starts the members with a keyfile if one is unreachable or does not stop', () => {
  const [slow, cut] = [stopping(), stopping()];
  cut.lose('db2');
  for (const state of [tracked(slow, 60_000), tracked(cut)]) {
    expect(state.clusterAuth).toEqual({ mode: 'keyFile', from: 'keyFile' });
    expect(state.members.map((m) => m.activated?.configHash)).toEqual(
      Array(3).fill(configFingerprint(X509, undefined, undefined, 'keyFile', true)),
    );
  }
});

test('a replaced member that missed a restore holds the return to X.509', () => {
  const set = new Change();
  const retired = {
    ...set.state.members[2]!,
    name: 'orders-9',
    index: 9,
    host: 'gone',
    address: 'gone',
    stage: 'removing',
    awaitsStart: true,
  } as const;
  set.state = { ...set.state, retired: [retired] };
  const input = withViews({ state: set.state, desired: X509, observed: set.reading(), now: set.now });
  expect(updateClusterAuth(input)).toBe(set.state);
  expect(set.warnings).toMatchObject([
    { message: expect.stringContaining('a restore could not stop orders-9') },
  ]);
  set.state = { ...set.state, retired: [] };
  set.end('x509');
});
