import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import type { KubeObject } from '../plan/objects.ts';
import { completedWebhooks, mayHoldStore, newCertificate } from './objects.ts';

const object = (fields: object): KubeObject => fields as KubeObject;

test('the generated certificate names the API and the webhooks, and is signed by its CA', async () => {
  const hostname = 'belay.shop.svc.cluster.local';
  const files = await newCertificate({ name: 'belay', namespace: 'shop', hostname });
  const certificate = new X509Certificate(files['tls.crt']!);
  expect(certificate.subjectAltName).toBe(`DNS:${hostname}, DNS:belay-webhook.shop.svc, DNS:localhost`);
  expect(certificate.verify(new X509Certificate(files['ca.crt']!).publicKey)).toBe(true);
  expect(files['ca.crt']).not.toContain('PRIVATE');
});

test('a master key is generated only for a claim that no control plane has used', () => {
  const claim = object({ metadata: { creationTimestamp: '2026-01-02T00:00:00Z' } });
  const lease = (day: number) => object({ spec: { renewTime: `2026-01-0${day}T00:00:00.000000Z` } });
  expect(mayHoldStore(claim, lease(3))).toBe(true);
  expect([
    mayHoldStore(claim, lease(1)),
    mayHoldStore(claim, undefined),
    mayHoldStore(undefined, lease(3)),
  ]).toEqual([false, false, false]);
});

test('every webhook gets the CA, and only the eviction webhook gets the token', () => {
  const webhooks = [
    { name: 'validate.belay.dev', clientConfig: { service: { path: '/validate' } } },
    { name: 'evict.belay.dev', clientConfig: { service: { name: 'belay-webhook' } } },
  ];
  expect(
    completedWebhooks(object({ webhooks }), 'ca', 'token').map((webhook) => webhook['clientConfig']),
  ).toEqual([
    { caBundle: 'Y2E=', service: { path: '/validate' } },
    { caBundle: 'Y2E=', service: { name: 'belay-webhook', path: '/evict/token' } },
  ]);
});
