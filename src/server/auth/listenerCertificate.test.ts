import { X509Certificate } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { ManualClock } from '../../../test/support/store/clock.ts';
import { openMemoryStore } from '../../../test/support/store/memory.ts';
import { openCertificateAuthority } from '../../security/ca.ts';
import { masterKeyFrom } from '../../security/seal.ts';
import { openSecrets } from '../../security/secrets.ts';
import { listenerCertificate } from './listenerCertificate.ts';

const certificateIn = (pem: string): X509Certificate =>
  new X509Certificate(/-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/.exec(pem)?.[0] ?? '');

async function listener(clients: boolean, now = Date.UTC(2030, 0, 1)) {
  const clock = new ManualClock(now);
  const secrets = await openSecrets(openMemoryStore({ clock }), masterKeyFrom(new Uint8Array(32).fill(1)));
  const ca = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  const own = await listenerCertificate(
    { ca, clock, log },
    { commonName: 'belay', names: ['control'], clients },
  );
  const contexts: { readonly cert?: string; readonly ca?: string }[] = [];
  const stop = own.keep({ setSecureContext: (context) => void contexts.push(context as never) });
  return { clock, ca, own, contexts, stop };
}

test.each([1970, 2000, 2023, 2031, 2060])(
  'A9.4 a listener and a CA from a first start in %i are valid once the clock is corrected, and for years',
  async (year) => {
    const { ca, own, stop } = await listener(false, Date.UTC(year, 0, 1));
    stop();
    expect(certificateIn(own.pem).checkHost('control')).toBe('control');
    for (const { validFromDate, validToDate } of [own.pem, ca.caPem].map(certificateIn)) {
      expect(validFromDate.getUTCFullYear()).toBe(1970);
      expect(validToDate.getUTCFullYear()).toBeGreaterThanOrEqual(2035);
    }
  },
);

test('S12 a listener follows a replaced authority at once: whom it trusts first, then what it shows', async () => {
  const { ca, contexts, stop } = await listener(true);
  const issuedBy = (at: number): string | null => ca.issuerOf(contexts[at]?.cert ?? '');
  const old = ca.authority.issuer;
  await ca.introduce();
  await vi.waitFor(() => expect(contexts).toHaveLength(1), { timeout: 20_000 });
  expect([contexts[0]?.ca, issuedBy(0)]).toEqual([ca.caPem, old]);
  await ca.switchOver();
  await vi.waitFor(() => expect(contexts).toHaveLength(2), { timeout: 20_000 });
  expect(issuedBy(1)).toBe(ca.authority.issuer);
  expect(ca.authority.issuer).not.toBe(old);
  await ca.retire();
  await vi.waitFor(() => expect(contexts).toHaveLength(3), { timeout: 20_000 });
  expect(contexts[2]?.ca).toBe(ca.caPem);
  stop();
});
