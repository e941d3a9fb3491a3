import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { makeCertificate, tlsFiles } from '../../../../../test/support/certificates.ts';
import { singleCa } from '../../../../../test/support/effects/singleCa.ts';
import { ManualClock } from '../../../../../test/support/engine/clock.ts';
import { desired, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import { openMemoryStore } from '../../../../../test/support/store/memory.ts';
import { secret } from '../../../../base/secret.ts';
import { DAY } from '../../../../base/units.ts';
import { openCertificateAuthority } from '../../../../security/ca.ts';
import { masterKeyFrom } from '../../../../security/seal.ts';
import { openSecrets } from '../../../../security/secrets.ts';
import type { Desired } from '../../../plan/core/types.ts';
import { Credentials } from '../../core/credentials.ts';
import { namedSecret } from '../../core/names.ts';
import { SuppliedCertificates } from './supplied.ts';

const ca = await makeCertificate('root');
const good = await tlsFiles(ca);

async function setUp(more: Partial<Desired> = {}) {
  const clock = new ManualClock(Date.now());
  const secrets = await openSecrets(openMemoryStore({ clock }), masterKeyFrom(randomBytes(32)));
  const own = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
  const certificates = new SuppliedCertificates(secrets, new Credentials(secrets, singleCa(own)), clock);
  const want = desired({ suppliedCertificates: { prefix: 'prod', ca: null }, ...more });
  const state = running(want);
  const database = {
    desired: want,
    state: { ...state, members: state.members.map((m) => ({ ...m, address: 'localhost' })) },
  };
  const supply = async (files: Record<string, string>, name = 'prod-orders-cert') => {
    for (const [key, value] of Object.entries(files)) {
      await secrets.put(namedSecret('default', name, key), secret(value));
      certificates.secretChanged(namedSecret('default', name, key));
    }
    return (await certificates.observe(database, false)).certificates!;
  };
  return { certificates, database, supply };
}

const intermediate = await makeCertificate('intermediate', { issuer: ca });
const notCa = await makeCertificate('server', { issuer: ca, names: ['server'] });

test.each([
  ['the certificate expired on', await tlsFiles(ca, { endsInMillis: -DAY })],
  ['is not valid before', await tlsFiles(ca, { startsInMillis: DAY })],
  ['the CA CN=old expired on', await tlsFiles(await makeCertificate('old', { endsInMillis: -DAY }))],
  ['tls.key does not match', { ...good, 'tls.key': ca.key }],
  ['not an unencrypted PEM private key', { ...good, 'tls.key': good['tls.key'].slice(0, 90) }],
  ['contains no PEM certificate', { ...good, 'tls.crt': good['tls.key'] }],
  ['more than 30 certificates', { ...good, 'ca.crt': ca.cert.repeat(31) }],
  ['name localhost of orders-0', await tlsFiles(ca, { names: ['*.example.com'] })],
  ['extended key usage clientAuth', await tlsFiles(ca, { usages: ['serverAuth'] })],
  ['extended key usage serverAuth', await tlsFiles(ca, { usages: ['clientAuth'] })],
  ['handshake', await tlsFiles(ca, { keyUsage: 'cRLSign' })],
  ['handshake', await tlsFiles(ca, { issuer: notCa })],
  ['issuer CN=root is missing', await tlsFiles(intermediate)],
  ['issuer CN=root is missing', { ...good, 'ca.crt': (await makeCertificate('root')).cert }],
])('A9.4 no member is offered an unusable certificate: %s', async (cause, files) => {
  const { offers, problems } = await (await setUp()).supply(files);
  expect(offers).toEqual({});
  expect(problems['orders-0']?.message).toContain(cause);
});

test('A9.4 a member prefers its own Secret, and one bad Secret holds back all running members', async () => {
  const { supply } = await setUp();
  const combined = good['tls.crt'] + good['tls.key'];
  await supply({ ...good, 'tls.crt': combined, 'tls.key': combined });
  const { offers } = await supply(await tlsFiles(ca, { issuer: intermediate }), 'prod-orders-1-cert');
  expect(Object.values(offers).map((offer) => offer.fingerprint === offers['orders-0']?.fingerprint)).toEqual(
    [true, false, true],
  );
  expect((await supply({ 'tls.key': ca.key }, 'prod-orders-1-cert')).offers).toEqual({});
});

test('TLS-02 TLS-06 a CA that is indistinguishable from the current one is rejected, and members keep their copy', async () => {
  const { supply, certificates, database } = await setUp();
  const { state } = database;
  const observed = seen(state, database.desired, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
  await supply(good);
  const member = state.members[0]!;
  state.members = [{ ...member, activated: null }];
  const first = (await certificates.prepare(database, observed, state.members[0]!))!;
  state.members = [{ ...member, activated: { ...member.activated!, certificate: first.given } }];
  const { problems } = await supply(await tlsFiles(await makeCertificate('root')));
  expect(problems['orders-0']?.message).toContain('give it another subject');
  const next = await certificates.prepare(database, observed, state.members[0]!);
  expect([next?.pem.reveal(), next?.caPem]).toEqual([first.pem.reveal(), ca.cert]);
});

const X509 = { internalCluster: 'X509' } as const;
const attributes = 'O=Example, OU=orders';
const ofMember = await tlsFiles(ca, { attributes });
const [CLUSTER, OWN] = ['prod-orders-clusterfile', 'prod-orders-1-cert'];

test.each([
  ['no O, OU or DC', OWN, good],
  ['O, OU and DC must match', OWN, await tlsFiles(ca, { attributes: 'O=Example' })],
  ['O, OU and DC must match', CLUSTER, await tlsFiles(ca, { attributes: `${attributes}, DC=com` })],
  ['extended key usage clientAuth', CLUSTER, await tlsFiles(ca, { attributes, usages: ['serverAuth'] })],
  ['does not chain', CLUSTER, await tlsFiles(await makeCertificate('other'), { attributes })],
])('B2.14 with X.509 between members: %s in %s', async (cause, name, files) => {
  const { supply } = await setUp(X509);
  expect((await supply(ofMember)).memberAttributes).toBe('O=Example,OU=orders');
  const { offers, problems } = await supply(files, name);
  expect([offers, problems['orders-0']?.message]).toEqual([{}, expect.stringContaining(cause)]);
});

test('B2.14 a member gets its cluster certificate, and keeps its attributes while it uses X.509', async () => {
  const { supply, certificates, database } = await setUp(X509);
  const { state } = database;
  const observed = seen(state, database.desired, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
  const cluster = await tlsFiles(ca, { attributes, usages: ['clientAuth'] });
  await supply(cluster, CLUSTER);
  const { problems } = await supply(await tlsFiles(ca, { attributes, usages: ['serverAuth'] }));
  expect(problems['orders-0']?.message).toContain('clientAuth until the members use X.509');

  const member = state.members[0]!;
  state.members = [{ ...member, activated: null }];
  const first = (await certificates.prepare(database, observed, state.members[0]!))!;
  expect(first.clusterPem?.reveal()).toContain(cluster['tls.crt']);
  expect(first.pem.reveal()).not.toContain(cluster['tls.crt']);
  state.members = [{ ...member, activated: { ...member.activated!, certificate: first.given } }];
  state.clusterAuth = { mode: 'x509' };
  const other = await tlsFiles(ca, { attributes: 'O=Other' });
  await supply(other, CLUSTER);
  expect((await supply(other)).problems['orders-0']?.message).toContain(
    'the certificate in use has O=Example',
  );
  const next = await certificates.prepare(database, observed, state.members[0]!);
  expect(next?.clusterPem?.reveal()).toBe(first.clusterPem?.reveal());
});
