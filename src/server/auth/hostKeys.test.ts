import { X509Certificate } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import { ManualClock } from '../../../test/support/store/clock.ts';
import { openMemoryStore } from '../../../test/support/store/memory.ts';
import { DAY, HOUR, SECOND } from '../../base/units.ts';
import { makeSigningRequest } from '../../channel/index.ts';
import type { Store } from '../../engine/store.ts';
import { openCertificateAuthority } from '../../security/ca.ts';
import { masterKeyFrom } from '../../security/seal.ts';
import { openSecrets } from '../../security/secrets.ts';
import type { CertificateAuthority } from '../../security/types.ts';
import { authenticateExpired, authenticateHost, enrollHost, renewHost } from './hostKeys.ts';

const HOST = { kind: 'Host', namespace: 'default', name: 'db1' };
let clock: ManualClock;
let store: Store;
let ca: CertificateAuthority;

beforeEach(async () => {
  clock = new ManualClock(Date.UTC(2030, 0, 1));
  store = openMemoryStore({ clock });
  const secrets = await openSecrets(store, masterKeyFrom(new Uint8Array(32).fill(1)));
  ca = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
});

const csr = async (): Promise<string> => (await makeSigningRequest('another-name')).csrPem;
const join = async (): Promise<X509Certificate> =>
  new X509Certificate(await enrollHost({ store, ca }, 'db1', await csr()));
const hostsOf = (...certificates: X509Certificate[]): Promise<(string | null)[]> =>
  Promise.all(certificates.map((certificate) => authenticateHost(store, certificate)));

async function renew(certificate: X509Certificate, stored = certificate): Promise<X509Certificate> {
  clock.advance(HOUR);
  const agent = { certificate, storedNotAfter: stored.validToDate.getTime() };
  return new X509Certificate(await renewHost({ store, ca }, agent, await csr()));
}

/** A certificate whose key is not recorded, as Belay 0.1.0 issued them. */
async function unrecorded(organizationalUnit = 'agents'): Promise<X509Certificate> {
  const issued = await ca.issue({
    commonName: 'db1',
    organizationalUnit,
    names: [],
    usages: ['client'],
    dated: true,
  });
  return new X509Certificate(issued.certificatePem);
}

test('an agent certificate names the host and is valid for client authentication only', async () => {
  const certificate = await join();
  expect(await hostsOf(certificate)).toEqual(['db1']);
  expect(certificate.keyUsage).toEqual(['1.3.6.1.5.5.7.3.2']);
  expect(certificate.subjectAltName).toBeUndefined();
  expect(certificate.validToDate.getTime() - clock.now()).toBe(90 * DAY);
});

test('a member certificate does not identify a host of the same name', async () => {
  await store.create({ ...HOST, spec: {} });
  expect(await hostsOf(await unrecorded('database-uid'))).toEqual([null]);
});

test('a deleted host stays revoked after its Host is recreated and another agent joins', async () => {
  const old = await join();
  await store.update(HOST, { delete: true });
  expect(await hostsOf(old)).toEqual([null]);
  await store.create({ ...HOST, spec: {} });
  expect(await hostsOf(old)).toEqual([null]);
  expect(await hostsOf(old, await join())).toEqual([null, 'db1']);
  await expect(renew(old)).rejects.toMatchObject({ code: 'Refused' });
});

test('joining again revokes the keys of the previous agent', async () => {
  const old = await join();
  expect(await hostsOf(old, await renew(old), await join())).toEqual([null, null, 'db1']);
});

test('lost and concurrent renewals do not lock the agent out', async () => {
  const connected = await join();
  const stored = await renew(connected);
  const lost = await renew(connected, stored);
  const recent = await Promise.all([1, 2, 3].map(() => renew(connected, stored)));
  expect(await hostsOf(connected, stored, ...recent)).toEqual(Array(5).fill('db1'));
  expect(await hostsOf(lost)).toEqual([null]);
});

test('the newest key from Belay 0.1.0 is adopted, unless it predates the Host or a join', async () => {
  const deleted = await unrecorded();
  clock.advance(HOUR);
  const first = await unrecorded();
  clock.advance(SECOND);
  await store.create({ ...HOST, spec: {} });
  expect(await hostsOf(deleted)).toEqual([null]);
  expect(await hostsOf(first, first)).toEqual(['db1', 'db1']);
  const renewed = await unrecorded();
  expect(await hostsOf(renewed)).toEqual(['db1']);
  expect(await hostsOf(first)).toEqual([null]);
  expect(await hostsOf(renewed, await join())).toEqual([null, 'db1']);
});

test('an expired certificate identifies its host only by a recorded key, and until a day after its renewal', async () => {
  const old = await join();
  clock.advance(200 * DAY);
  const hostOf = (certificate: X509Certificate) => authenticateExpired(store, certificate, clock.now());
  expect([await hostOf(old), await hostOf(await unrecorded())]).toEqual(['db1', null]);
  const renewed = await renew(old);
  expect(await hostOf(old)).toBe('db1');
  clock.advance(200 * DAY);
  expect([await hostOf(old), await hostOf(renewed)]).toEqual([null, 'db1']);
  await store.update(HOST, { delete: true });
  expect(await hostOf(renewed)).toBeNull();
});
