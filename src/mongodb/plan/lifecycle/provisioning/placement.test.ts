/** The placement of new members, and the ownership of existing services. */
import { expect, test } from 'vitest';
import { desired, host, markerOf, observed, serviceOf } from '../../../../../test/support/plan/fixtures.ts';
import type { OwnerMarker, ServiceFacts } from '../../../../protocol/facts.ts';
import { initialState, memberOf, withMember } from '../../core/state.ts';
import type { Desired, Observed, ObservedHost, State } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { preview } from '../../preview/preview.ts';
import { applyOutcome, guard, startStep } from '../../steps.ts';
import { advance } from '../../updateState.ts';

const want = desired({}, 2);
const state = { ...initialState(want), credentialsReady: true };
const decided = (change: Partial<Observed>, spec: Desired = want) => {
  const record = { ...initialState(spec), credentialsReady: true };
  return plan(observed({ services: [], ...change }), spec, record, 0);
};

const marker = (change: Partial<OwnerMarker> = {}): OwnerMarker => ({
  ...markerOf(state.uid, 'orders-0'),
  ...change,
});
const service = (change: Partial<ServiceFacts> = {}): ServiceFacts => serviceOf(marker(), change);

/** A state whose provisioning began on these hosts, and whose operations the platform has forgotten. */
function forgotten(spec: Desired, places: Readonly<Record<string, string>>): State {
  const begun = Object.entries(places).reduce(
    (record, [member, name]) => {
      const placement = { host: name, address: name, port: 27017, portFixed: false };
      return startStep(record, { kind: 'import', member, placement }, `i-${member}`, 0);
    },
    { ...initialState(spec), credentialsReady: true } as State,
  );
  const operations = Object.fromEntries(begun.pending.map((p) => [p.stepId, { kind: 'unknown' as const }]));
  return advance(begun, spec, observed({ operations }), 1000);
}

test('A4.6 A3.4 S10 a forgotten provisioning is found on another host, with its address and port, and not repeated', () => {
  const record = forgotten(want, { 'orders-0': 'db1', 'orders-1': 'db2' });
  expect(record.pending).toEqual([]);
  const volume = service({ id: 'v-1', kind: 'volume', host: 'db3', port: null });
  const observation = observed({ services: [volume, service({ host: 'db3', port: 27020 })] });
  const step = plan(observation, want, record, 1000).act?.steps[0];
  const placement = { host: 'db3', address: 'db3', port: 27020, portFixed: true };
  expect(step).toEqual({ kind: 'adopt', member: 'orders-0', serviceId: 's-1', volumeId: 'v-1', placement });
  if (step === undefined) throw new Error('it is taken over');
  expect(guard(step, observation, want, record, 1000)).toBeNull();
  // The member's previous host, as after a suspension, is not the one where it was found.
  const moved = withMember(record, 'orders-0', { host: 'db1' });
  expect(plan(observation, want, moved, 1000).act?.steps[0]).toEqual(step);
  const known = applyOutcome(
    startStep(record, step, 'a', 1000),
    step,
    'a',
    { kind: 'done', result: {} },
    1000,
  );
  expect(memberOf(known, 'orders-0')).toMatchObject({
    stage: 'imported',
    host: 'db3',
    address: 'db3',
    port: 27020,
    serviceId: 's-1',
    volumeId: 'v-1',
  });
  const next = plan(observation, want, advance(known, want, observation, 2000), 2000).act?.steps ?? [];
  expect(next.filter((s) => s.kind === 'import')).toMatchObject([{ member: 'orders-1' }]);
});

test('A4.3 A4.5 S4 an owned service is reused only for the member that its marker names', () => {
  const ours = decided({ services: [service(), service({ id: 'v-1', kind: 'volume', port: null })] });
  expect(ours.act?.steps).toMatchObject([
    { kind: 'adopt', member: 'orders-0', serviceId: 's-1', volumeId: 'v-1' },
  ]);
  for (const owner of [marker({ member: 'orders-1' }), marker({ clusterUid: 'another' }), null]) {
    const told = decided({ services: [service({ owner })] });
    expect([told.act, told.blocks.map((b) => b.by)], JSON.stringify(owner)).toEqual([
      null,
      ['OwnershipConflict'],
    ]);
  }
});

const placesOn = (hosts: readonly ObservedHost[], spec: Desired): readonly string[] =>
  (decided({ hosts }, spec).act?.steps ?? []).flatMap((step) =>
    step.kind === 'import' ? [`${step.placement?.host}:${step.placement?.port}`] : [],
  );

test('A15.1 members of a set go to separate hosts, the emptiest first, then by name', () => {
  const loaded = [host('db1', { memberCount: 5 }), host('db2', { memberCount: 1 }), host('db3')];
  expect(placesOn(loaded, desired({}, 1))).toEqual(['db3:27017']);
  expect(placesOn(loaded, desired({}, 2))).toEqual(['db3:27017', 'db2:27017']);
  expect(placesOn(loaded, desired({}, 3))).toEqual(['db3:27017', 'db2:27017', 'db1:27017']);
  expect(placesOn([host('b'), host('a')], desired({}, 1))).toEqual(['a:27017']);
});

test("A10.1 members on one host get separate ports, starting at the host's or the spec's first port", () => {
  const one = [host('db1', { firstPort: 30_000 })];
  expect(placesOn(one, desired({}, 3))).toEqual(['db1:30000', 'db1:30001', 'db1:30002']);
  expect(placesOn(one, desired({ port: 28_000 }, 3))).toEqual(['db1:28000', 'db1:28001', 'db1:28002']);
  const taken = [host('db1', { portsTaken: [{ port: 27_018, by: 'default/other-0' }] })];
  expect(placesOn(taken, desired({}, 2))).toEqual(['db1:27017', 'db1:27019']);
});

test('A13.7 an unschedulable host, or one that the spec excludes, gets no member', () => {
  const hosts = [host('db1', { schedulable: false }), host('db2'), host('db3')];
  expect(placesOn(hosts, desired({}, 1))).toEqual(['db2:27017']);
  expect(placesOn(hosts, desired({ hosts: ['db1', 'db3'] }, 1))).toEqual(['db3:27017']);
  expect(decided({ hosts }, desired({ hosts: ['db1'] }, 1)).act).toBeNull();
});

test('C3.2 A15.1 L3 a host in maintenance gets no new member: an equally good one is used, or placement waits', () => {
  const maintenance = { task: 'disks', owner: 'eve', until: Date.UTC(2026, 10, 30, 12) };
  const hosts = [host('db1', { maintenance }), host('db2'), host('db3')];
  expect(placesOn(hosts, desired({}, 2))).toEqual(['db2:27017', 'db3:27017']);
  // Two members on one host would stay there after the maintenance.
  const waits = (of: readonly ObservedHost[], spec: Desired) => {
    const { act, waits, blocks } = decided({ hosts: of }, spec);
    expect([act, blocks]).toEqual([null, []]);
    return waits
      .filter(({ on }) => on === 'MaintenanceGrant')
      .map(({ member, detail }) => `${member}: ${detail}`);
  };
  expect(waits(hosts, desired({}, 3))).toEqual([
    'orders-2: orders-2 will be scheduled when maintenance of host db1 ends: task disks (owner eve) until 2026-11-30T12:00:00Z',
  ]);
  const open = [host('db1', { maintenance: { ...maintenance, until: null } }), host('db2')];
  expect(waits(open, desired({ hosts: ['db1'] }, 1))).toEqual([
    'orders-0: orders-0 will be scheduled when maintenance of host db1 ends: task disks (owner eve)',
  ]);
  const pinned = desired({ hosts: ['db1'] }, 1);
  const seen = preview(observed({ hosts: open }), pinned, initialState(pinned), 0);
  expect(seen.waits.map((w) => w.on)).toContain('MaintenanceGrant');
  expect([seen.steps.map((s) => s.verb), seen.converges]).toEqual([['ensureCredentials'], false]);
});

test('A4.8 A14.2 a port that was taken while the member was stopped is replaced, unless its set uses it', () => {
  const taken = {
    action: 'import',
    member: 'orders-1',
    failures: 1,
    code: 'PortTaken',
    message: '',
    nextTryAt: 0,
  };
  const before: State = {
    ...state,
    members: state.members.map((m, i) => ({ ...m, host: `db${i + 1}`, address: `db${i + 1}`, port: 27018 })),
    retries: [taken],
  };
  const placesIn = (record: State, spec: Desired = want) =>
    plan(observed({ services: [] }), spec, record, 1000).act?.steps.flatMap((step) =>
      step.kind === 'import' ? [`${step.placement?.host}:${step.placement?.port}`] : [],
    );
  expect(placesIn({ ...before, retries: [] })).toEqual(['db1:27018', 'db2:27018']);
  expect(placesIn(before)).toEqual(['db1:27018', 'db2:27017']);
  expect(placesIn(before, { ...want, port: 27018 })).toEqual(['db1:27018', 'db2:27018']);
  const known = before.replicaSets.map((r) => ({ ...r, stage: 'ready' as const }));
  expect(placesIn({ ...before, replicaSets: known })).toEqual(['db1:27018', 'db2:27018']);
});

test('A4.3 when a host has no port left, the block names the host and a fix', () => {
  const hosts = [host('db1', { address: 'localhost' })];
  const last = decided({ hosts }, desired({ port: 65_534 }, 2));
  const placements = (last.act?.steps ?? []).flatMap((s) => (s.kind === 'import' ? [s.placement?.port] : []));
  expect(placements).toEqual([65_534, 65_535]);
  const beyond = decided({ hosts }, desired({ port: 65_535 }, 2)).blocks;
  expect(beyond).toMatchObject(
    [{ by: 'PortTaken', detail: 'no free port from 65535 to 65535 on host db1', fix: /lower/ }].map(
      (block) => ({ ...block, fix: expect.stringMatching(block.fix) }),
    ),
  );
  const first = hosts.map((h) => ({ ...h, firstPort: 65_535 }));
  const { blocks } = decided({ hosts: first }, desired({ port: null }, 2));
  expect(blocks).toMatchObject([
    { by: 'PortTaken', fix: expect.stringContaining('spec.firstPort of host db1') },
  ]);
});

test('C6.4 A14.3 a host in maintenance is waited for even while its agent is disconnected', () => {
  const held = { task: 'reboot', owner: 'eve', until: null };
  const away = [host('db1'), host('db2', { connected: false, maintenance: held })];
  const { act, waits } = decided({ hosts: away });
  expect(act).toBeNull();
  expect(waits[0]).toMatchObject({
    on: 'MaintenanceGrant',
    member: 'orders-1',
    detail: expect.stringContaining('db2'),
  });
});

test('A4.3 L3 an unschedulable host is named as the obstacle, and an unknown host is not', () => {
  const closed = [host('db1', { schedulable: false })];
  const { blocks } = decided({ hosts: closed });
  expect(blocks).toMatchObject([
    {
      by: 'NoHosts',
      detail: 'scheduling is disabled on db1',
      fix: expect.stringContaining('set spec.unschedulable of db1 to false'),
    },
  ]);
  const elsewhere = decided({ hosts: closed }, desired({ hosts: ['db9'] }, 2)).blocks;
  expect(elsewhere).toMatchObject([{ by: 'NoHosts', detail: 'no host matches spec.placement (db9)' }]);
});

test('A4.6 S4 if a forgotten provisioning left only a volume, the member is created on its host', () => {
  const record = forgotten(want, { 'orders-0': 'db3', 'orders-1': 'db2' });
  const volume = service({ id: 'v-1', kind: 'volume', host: 'db3', port: null });
  const places = (services: readonly ServiceFacts[]): readonly string[] =>
    (plan(observed({ services }), want, record, 1000).act?.steps ?? []).flatMap((s) =>
      s.kind === 'import' ? [`${s.member} ${s.placement?.host}`] : [],
    );
  expect(places([])).toEqual(['orders-0 db1', 'orders-1 db2']);
  expect(places([volume])).toContain('orders-0 db3');
  // A volume with another owner's marker is not reused.
  const other = { ...volume, owner: markerOf(state.uid, 'orders-7'), hostname: 'orders-7' };
  expect(places([other])).toEqual(['orders-0 db1', 'orders-1 db2']);
});
