import { expect, test } from 'vitest';
import { admitted } from '../../../test/support/effects/rig.ts';
import { ManualClock } from '../../../test/support/store/clock.ts';
import { openMemoryStore } from '../../../test/support/store/memory.ts';
import { DAY } from '../../base/units.ts';
import type { HostReport } from '../../channel/agents.ts';
import { keyFileSecret } from '../../mongodb/effects/core/names.ts';
import type { HostFacts, HostIdentity } from '../../protocol/facts.ts';
import { openCertificateAuthority, type ReplaceableAuthority } from '../../security/ca.ts';
import { masterKeyFrom } from '../../security/seal.ts';
import { openSecrets } from '../../security/secrets.ts';
import { CA_PHASE_MINIMUM, CaRotation } from './caRotation.ts';
import { StoredDatabaseCas } from './databaseCas.ts';

const key = masterKeyFrom(new Uint8Array(32).fill(1));

/** Two hosts and a two-member database that shares the control-plane CA. */
async function installation() {
  const clock = new ManualClock(Date.UTC(2030, 0, 1));
  const store = openMemoryStore({ clock });
  const open = async (): Promise<ReplaceableAuthority> =>
    openCertificateAuthority(await openSecrets(store, key), clock, { organization: 'Belay' });
  const ca = await open();
  const spec = admitted('MongoDB', 'orders', { type: 'ReplicaSet', members: 3 });
  const cluster = await store.create({ kind: 'MongoDB', namespace: 'default', name: 'orders', spec });
  const secrets = await openSecrets(store, key);
  await secrets.ensure(keyFileSecret(cluster.metadata.uid), () => 'keyfile');
  const openCas = (controlPlaneCa = ca): StoredDatabaseCas =>
    new StoredDatabaseCas({ secrets, store, clock, controlPlaneCa, changed: () => {} });
  const databaseCa = (): Promise<ReplaceableAuthority> => openCas().read(cluster.metadata.uid);
  const hosts = new Map<string, HostReport>();
  const identity = (): HostIdentity => ({ ...ca.authority, notAfter: clock.now() + 90 * DAY });
  const report = (name: string, connected = true): void => {
    const facts = { name, identity: identity() } as HostFacts;
    hosts.set(name, { facts, connected, seenAt: clock.now() });
  };
  for (const name of ['db1', 'db2']) {
    await store.create({ kind: 'Host', namespace: 'default', name, spec: {} });
    report(name);
  }
  let version = 0;
  /** Members take what is asked of them now. */
  const follow = async (names: readonly string[] = ['orders-0', 'orders-1']): Promise<void> => {
    const loaded = await store.loadState(cluster.metadata.uid);
    const before = (loaded?.value as { members: { name: string }[] } | undefined)?.members ?? [];
    const certificate = { fingerprint: 'f', ...(await databaseCa()).authority };
    const given = (name: string) => ({
      name,
      stage: 'active',
      activated: { tlsMode: 'requireTLS', certificate },
    });
    const members = ['orders-0', 'orders-1'].map((name, i) =>
      names.includes(name) ? given(name) : before[i],
    );
    const written = await store.commit({ state: { uid: cluster.metadata.uid, version, value: { members } } });
    version = written.stateVersion ?? version;
  };
  await follow();
  const told: string[] = [];
  const agents = {
    host: (name: string) => hosts.get(name) ?? null,
    hosts: () => [...hosts.values()],
    renewIdentity: async (name: string) => {
      told.push(name);
      report(name);
    },
  };
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  let changes = 0;
  const start = (authority = ca, databaseCas = openCas(authority)): CaRotation =>
    new CaRotation({
      ca: authority,
      databaseCas,
      store,
      agents,
      clock,
      log,
      changed: () => changes++,
    });
  return {
    orders: cluster.metadata,
    secrets,
    openCas,
    databaseCa,
    clock,
    store,
    ca,
    open,
    follow,
    told,
    hosts,
    start,
    report,
    changes: () => changes,
  };
}

test.each([-1500, 1500])(
  "the agents' certificates are renewed when the clock is corrected by %i days",
  async (days) => {
    const { start, clock, hosts, told } = await installation();
    for (const [name, report] of hosts) {
      const identity = { ...report.facts.identity!, notAfter: clock.now() + (90 - days) * DAY };
      hosts.set(name, { ...report, facts: { ...report.facts, identity } });
    }
    const rotation = start();
    await rotation.look();
    await rotation.look();
    rotation.close();
    expect(told).toEqual(['db1', 'db2']);
  },
);

test('S12 TLS-02 a new authority is introduced, issues when a person says that clients have it, and is alone when nobody needs the old one', async () => {
  const all = await installation();
  const { ca, clock, follow, told } = all;
  const rotation = all.start();
  const before = ca.caPem;
  expect(await rotation.introduce()).toMatchObject({ phase: 'introduced', ready: false });
  await expect(rotation.switchOver()).rejects.toMatchObject({
    code: 'NotReady',
    message: /default\/orders-0/,
  });
  expect(ca.caPem.startsWith(before) && ca.caPem.length > before.length).toBe(true);
  expect(told.sort()).toEqual(['db1', 'db2']);
  await follow();
  await expect(rotation.switchOver()).rejects.toMatchObject({ code: 'NotReady' });
  clock.advance(CA_PHASE_MINIMUM);
  expect(await rotation.status()).toMatchObject({ phase: 'introduced', ready: true, waiting: 0 });
  expect(await rotation.switchOver()).toMatchObject({
    phase: 'switched',
    waitsFor: ['default/orders-0', 'default/orders-1'],
  });
  await follow(['orders-1']);
  clock.advance(CA_PHASE_MINIMUM);
  await rotation.look();
  expect(await rotation.status()).toMatchObject({ phase: 'switched', waitsFor: ['default/orders-0'] });
  await follow();
  await rotation.look();
  expect(await rotation.status()).toMatchObject({ phase: 'stable' });
  expect(ca.caPem.includes(before.trim())).toBe(false);
  await expect(rotation.introduce()).rejects.toMatchObject({ code: 'NotReady' });
  await follow();
  await rotation.look();
  expect(await rotation.status()).toMatchObject({ phase: 'stable', ready: true });
  expect(all.changes()).toBeGreaterThanOrEqual(3);
  await expect(rotation.switchOver()).rejects.toMatchObject({ code: 'Refused' });
  rotation.close();
});

test('S12 A2.7 the phase survives the control plane; another one goes on, and asking twice is asking once', async () => {
  const all = await installation();
  const { clock, follow, open } = all;
  const first = all.start();
  await first.introduce();
  await first.introduce();
  first.close();
  const other = await open();
  expect([other.phase, other.caPem]).toEqual(['introduced', all.ca.caPem]);
  await follow();
  const second = all.start(other);
  clock.advance(CA_PHASE_MINIMUM);
  await second.switchOver();
  expect(await second.switchOver()).toMatchObject({ phase: 'switched' });
  await all.ca.refresh();
  expect(all.ca.authority).toEqual(other.authority);
  second.close();
});

test('a database moves from the control-plane CA to its own, and later rotations are independent', async () => {
  const { ca, clock, follow, told, orders, databaseCa, start } = await installation();
  const rotation = start();
  const shared = ca.caPem;
  expect((await rotation.status()).sharedWith).toEqual(['default/orders']);
  await expect(rotation.switchOver(orders)).rejects.toMatchObject({ code: 'Refused' });
  expect(await rotation.introduce(orders)).toMatchObject({
    phase: 'introduced',
    waiting: 2,
    fingerprint: `sha256:${ca.authority.issuer}`,
  });
  await expect(rotation.introduce()).rejects.toThrow(/orders is moving/);
  clock.advance(CA_PHASE_MINIMUM);
  await expect(rotation.switchOver(orders)).rejects.toThrow(/orders-0/);
  await follow();
  await rotation.switchOver(orders);
  await follow(['orders-1']);
  clock.advance(CA_PHASE_MINIMUM);
  await rotation.look();
  expect((await databaseCa()).caPem).toContain(shared);
  await follow();
  await rotation.look();
  const own = (await databaseCa()).caPem;
  expect(own).not.toContain(shared);
  expect([ca.caPem, told]).toEqual([shared, []]);
  expect(await rotation.introduce()).toMatchObject({ phase: 'introduced', waiting: 0, sharedWith: [] });
  expect((await databaseCa()).caPem).toBe(own);
  rotation.close();
});

test('a database cannot leave or advance a rotation of the control-plane CA', async () => {
  const { clock, follow, orders, start } = await installation();
  const rotation = start();
  await rotation.introduce();
  await follow();
  clock.advance(CA_PHASE_MINIMUM);
  await expect(rotation.introduce(orders)).rejects.toThrow(/being rotated/);
  await expect(rotation.switchOver(orders)).rejects.toMatchObject({ code: 'Refused' });
  rotation.close();
});

test('a control plane notices a database rotation that another control plane started', async () => {
  const { ca, clock, orders, openCas, start } = await installation();
  const cas = openCas();
  const [first, second] = [start(), start(ca, cas)];
  expect(await cas.read(orders.uid)).toBe(ca);
  await first.introduce(orders);
  clock.advance(CA_PHASE_MINIMUM);
  await second.look();
  expect(cas.cached(orders.uid)?.phase).toBe('introduced');
  first.close();
  second.close();
});

test('TLS-06 only a new database gets a new CA, and a lost CA is not replaced', async () => {
  const { ca, secrets, orders, openCas } = await installation();
  const cas = openCas();
  for (const uid of [orders.uid, 'a', 'b']) await cas.ensure(uid);
  expect(await cas.read(orders.uid)).toBe(ca);
  expect(new Set([ca, await cas.read('a'), await cas.read('b')].map(({ caPem }) => caPem)).size).toBe(3);
  await secrets.ensure(keyFileSecret('a'), () => 'keyfile');
  await secrets.delete('database-cas/a/');
  const restarted = openCas();
  await restarted.ensure('a');
  await expect(restarted.read('a')).rejects.toMatchObject({ code: 'SecretMissing' });
});

test('S12 a host that is not connected is waited for by name, since it could not be told any more; a deleted one is not', async () => {
  const all = await installation();
  const rotation = all.start();
  all.report('db2', false);
  await expect(rotation.introduce()).rejects.toMatchObject({ message: /host db2 \(not connected\)/ });
  await all.store.update({ kind: 'Host', namespace: 'default', name: 'db2' }, { delete: true });
  expect(await rotation.introduce()).toMatchObject({ phase: 'introduced' });
  rotation.close();
});

test('client certificates never come from the control-plane CA', async () => {
  const { orders, start, follow, clock, databaseCa } = await installation();
  const rotation = start();
  expect(await rotation.dedicatedCa(orders)).toBeNull();
  await rotation.introduce(orders);
  await follow();
  expect(await rotation.dedicatedCa(orders)).toBeNull();
  await clock.advance(CA_PHASE_MINIMUM);
  await rotation.switchOver(orders);
  expect((await rotation.dedicatedCa(orders))?.authority).toEqual((await databaseCa()).authority);
  rotation.close();
});
