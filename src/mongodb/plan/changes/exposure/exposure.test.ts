import { expect, test } from 'vitest';
import {
  desired,
  host,
  observed,
  ref,
  requested,
  running,
  seen,
  sharded,
} from '../../../../../test/support/plan/fixtures.ts';
import { HOUR, SECOND } from '../../../../base/units.ts';
import type { Cluster } from '../../core/cluster.ts';
import { configOf, views } from '../../core/interpret.ts';
import { updateDatabases, updateFacts } from '../../core/prediction/model.ts';
import { initialState } from '../../core/state.ts';
import type { Desired, Observed } from '../../core/types.ts';
import { withHorizons } from '../../lifecycle/membership/horizons.ts';
import { plan } from '../../plan.ts';
import { detailedPreview } from '../../preview/preview.ts';
import { status } from '../../status/status.ts';
import { startStep } from '../../steps.ts';
import { advance } from '../../updateState.ts';

const allowlist = ['203.0.113.0/24'];
const windows = [{ cron: '0 12 * * *', timeZone: 'UTC', durationMillis: HOUR, text: 'noon' }];
const executables = { mongod: ['8.0.32-14'], mongos: ['8.0.32-14'] };
const PLATFORM = {
  capabilities: { diskGrowth: false, publicRoutes: true },
  hosts: [1, 2, 3].map((n) =>
    host(`db${n}`, { executables, publicAddresses: [`db${n}.example.com`, `192.0.2.${n}`] }),
  ),
};

function privateSet(change: Partial<Observed> = {}): Cluster {
  const state = running(desired());
  const healthy = seen(state, desired(), ['PRIMARY', 'SECONDARY', 'SECONDARY']);
  return { state, desired: desired(), observed: { ...healthy, ...PLATFORM, ...change } };
}

function settle(from: Cluster, wanted: Desired) {
  const result = detailedPreview({ ...from.observed, operations: {} }, wanted, from.state, 0);
  return { ...result, desired: wanted, verbs: result.steps.map(({ verb }) => verb) };
}
const exposedSet = () => settle(privateSet(), desired({ allowlist }));
const rowsOf = (cluster: Cluster) => configOf(views(cluster.state, cluster.observed))?.members ?? [];

function reconcile(cluster: Cluster, now = HOUR) {
  const state = advance(cluster.state, cluster.desired, cluster.observed, now);
  const next = plan(cluster.observed, cluster.desired, state, now);
  const shown = status({ ...cluster, state, plan: next, now, warnings: [], before: null });
  return { state, next, shown, exposed: shown.conditions.find(({ type }) => type === 'Exposed') };
}

test('A9.7 A10.1 routes and certificates precede the horizon, and an exposed database is then idle', () => {
  const set = exposedSet();
  expect(set.verbs).toEqual(['openRoute', ...Array(3).fill('rotateCertificate'), 'reconfig']);
  expect(set.state.members[0]?.activated?.certificate?.publicNames).toEqual(['db1.example.com', '192.0.2.1']);
  const { state, exposed, shown } = reconcile(set);
  expect(state).toBe(set.state);
  expect(exposed).toMatchObject({ status: 'True', reason: 'RoutesOpen' });
  expect(shown.publicConnectionString).toMatch(
    /^mongodb:\/\/(db\d\.example\.com:\d+,?){3}\/\?replicaSet=orders&tls=true$/,
  );
});

test('A10.1 a new sharded cluster exposes only its routers, even outside its window', () => {
  const wanted = sharded({ allowlist, windows });
  const cluster = settle(
    { state: initialState(wanted), desired: wanted, observed: observed(PLATFORM) },
    wanted,
  );
  expect(cluster).toMatchObject({ converges: true, waits: [] });
  expect(cluster.verbs).not.toContain('rotateCertificate');
  expect(cluster.state.members.filter((m) => m.route).map((m) => m.role)).toEqual(['router', 'router']);
});

test('A10.2 a deferred generation is not acknowledged until the window is overridden', () => {
  const cluster = { ...exposedSet(), desired: desired({ windows, generation: 2 }) };
  const deferred = reconcile(cluster);
  expect(deferred.next).toMatchObject({ act: null, waits: [{ on: 'MaintenanceWindow' }] });
  expect(deferred.exposed).toMatchObject({ status: 'True', reason: 'MaintenanceWindow' });
  expect(deferred.shown.observedGeneration).toBeLessThan(2);
  const requests = [requested({ ...ref, type: 'OverrideWindows', duration: '2h', reason: 'leak' })];
  const overridden = reconcile({ ...cluster, observed: { ...cluster.observed, requests } });
  expect(overridden.next.act?.steps[0]?.kind).toBe('closeRoute');
  expect(overridden.shown.observedGeneration).toBe(2);
});

const reporting = (cluster: Cluster, cidrs: readonly string[] | null): Cluster =>
  updateFacts(cluster, 'orders-1', () => ({
    exposure: { listensPublicly: false, route: cidrs && { cidrs, port: 1, mode: 'proxy', error: null } },
  }));

test('A10.2 a closed window delays neither restoring a lost route nor closing one that was never admitted', () => {
  const deferred = desired({ windows, allowlist: ['0.0.0.0/0'] });
  const stepsOf = (cluster: Cluster) => reconcile({ ...cluster, desired: deferred }).next.act?.steps;
  expect(stepsOf(reporting(exposedSet(), null))).toEqual([
    { kind: 'openRoute', member: 'orders-1', cidrs: allowlist },
  ]);
  expect(stepsOf(reporting(privateSet(), allowlist))).toEqual([{ kind: 'closeRoute', member: 'orders-1' }]);
});

test('A10.2 a request with an unknown outcome is overwritten when the spec is reverted', () => {
  const set = exposedSet();
  const state = startStep(
    set.state,
    { kind: 'openRoute', member: 'orders-0', cidrs: ['0.0.0.0/0'] },
    'lost',
    0,
  );
  const { next } = reconcile({
    ...set,
    state,
    observed: { ...set.observed, operations: { lost: { kind: 'unknown' } } },
  });
  expect(next.act?.steps).toEqual([{ kind: 'openRoute', member: 'orders-0', cidrs: allowlist }]);
});

test('A14.1 deletion removes routes before runtimes', () => {
  const { verbs } = settle(exposedSet(), desired({ allowlist, windows, deleting: { keepVolumes: false } }));
  expect(verbs.slice(0, 3)).toEqual(['closeRoute', 'deleteRuntime', 'deleteVolume']);
});

test('A4.9 a platform without public routes refuses exposure', () => {
  const { refusals, verbs } = settle(
    privateSet({ capabilities: { diskGrowth: false }, hosts: observed().hosts }),
    desired({ allowlist }),
  );
  expect([verbs, refusals]).toMatchObject([[], [{ by: 'ExposureUnavailable', fix: 'remove spec.exposure' }]]);
});

test('a member on a host without a public address still joins an exposed replica set', () => {
  const set = exposedSet();
  const hosts = [...PLATFORM.hosts, host('db4')];
  const grown = settle({ ...set, observed: { ...set.observed, hosts } }, desired({ allowlist }, 5));
  expect(rowsOf(grown).map((row) => row.votes)).toEqual([1, 1, 1, 1, 1]);
  expect(rowsOf(grown)[3]?.horizons?.['belay-public']).toMatch(/\.invalid:/);
  expect(grown.refusals).toMatchObject([{ detail: 'host db4 has no public address' }]);
});

test('horizons that were set by hand are kept', () => {
  const set = exposedSet();
  const rows = rowsOf(set).map((row) => ({
    ...row,
    horizons: { ...row.horizons, own: `own:${row._id + 1}` },
  }));
  const closed = withHorizons({ ...set, state: { ...set.state, allowlist: [] } }, rows);
  expect(closed.map((row) => row.horizons)).toEqual([{ own: 'own:1' }, { own: 'own:2' }, { own: 'own:3' }]);
});

test('DNS-05 a horizon that reuses the replication hostname is refused before any reconfiguration', () => {
  const { verbs, refusals } = settle(
    privateSet(),
    desired({ horizons: [1, 2, 3].map((n) => ({ out: `db${n}:1` })) }),
  );
  expect(verbs).not.toContain('reconfig');
  expect(refusals[0]?.detail).toBe('member db1:27017 would have the name db1 in two horizons');
});

test('A9.4 a horizon waits until the supplied certificate has been checked for its name', () => {
  const set = privateSet();
  const certificate = {
    fingerprint: 'leaf',
    suppliedChain: 'chain',
    issuer: 'ca',
    trust: 'ca',
    notAfter: 10_000 * HOUR,
  };
  const members = set.state.members.map((m) => ({
    ...m,
    activated: m.activated && { ...m.activated, certificate },
  }));
  const offers = Object.fromEntries(members.map(({ name }) => [name, certificate]));
  const cluster = {
    state: { ...set.state, members },
    desired: desired({ horizons: [1, 2, 3].map((n) => ({ out: `lb.example.com:${n}` })) }),
    observed: { ...set.observed, certificates: { offers, problems: {} } },
  };
  const { state, next } = reconcile(cluster);
  expect(next).toMatchObject({ act: null, converged: false });
  expect(reconcile({ ...cluster, state }).next.act?.detail).toBe('set the horizons: out');
  const certificates = {
    offers: {},
    problems: { 'orders-0': { reason: 'InvalidCertificate', message: 'lacks a name' } },
  } as const;
  const rejected = reconcile({ ...cluster, state, observed: { ...set.observed, certificates } });
  expect(rejected.next).toMatchObject({ act: null, blocks: [{ by: 'InvalidCertificate' }] });
});

/** The only member of a running replica set, whose spec has just got a horizon. */
function singleWithHorizon(): Cluster {
  const single = desired({ interruption: true }, 1);
  const state = running(single);
  const wanted = { ...single, horizons: [{ vpn: 'db1.vpn.test:27017' }] };
  return { state, desired: wanted, observed: { ...seen(state, single, ['PRIMARY']), ...PLATFORM } };
}

test('a database is not Ready until its primary reports the configuration with the horizon', () => {
  const from = singleWithHorizon();
  const set = settle(from, from.desired);
  expect(reconcile(set).shown).toMatchObject({
    phase: 'Ready',
    publicConnectionString: expect.stringContaining('db1.vpn.test'),
  });
  const reconnected = updateDatabases(set, set.state.members, () => ({ config: null }));
  expect(reconcile({ ...set, ...reconnected }).shown.phase).toBe('Reconciling');
});

test('a member that has just closed its connections is not restarted for a certificate', () => {
  const from = singleWithHorizon();
  const database = { kind: 'unreachable', message: 'connection closed', stuck: true } as const;
  const closed = { ...from, ...updateFacts(from, 'orders-0', () => ({ database })) };
  const { state, next } = reconcile(closed);
  expect(next.act).toBeNull();
  expect(reconcile({ ...closed, state }, HOUR + 15 * SECOND).next.act?.steps).toMatchObject([
    { kind: 'reload' },
  ]);
});
