import { afterEach, beforeEach, expect, test } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import { makeCertificate, tlsFiles } from '../../support/certificates.ts';
import { Database } from '../../support/database.ts';
import { crashControlPlane, killChild } from '../../support/hosts.ts';
import { Stack } from '../../support/stack.ts';
import { secretOf, untilCondition, untilServed } from '../../support/suppliedCertificates.ts';

const [first, second] = await Promise.all([makeCertificate('first'), makeCertificate('second')]);
const tls = { certsSecretPrefix: 'prod' };
const maintenance = { interruption: 'Allowed' };
let stack: Stack;

beforeEach(async () => {
  stack = await Stack.start();
});
afterEach(() => stack?.stop());

const supply = (files: Record<string, string>): Promise<unknown> =>
  stack.apply(secretOf('prod-live-cert', files));

test('A9.4 a replica set waits for its certificate, grows during a CA change, and recovers from expiry', async () => {
  const live = new Database(stack, 'live', { type: 'ReplicaSet', members: 1, security: { tls } });
  await supply(await tlsFiles(first, { names: ['db.example.com'] }));
  await live.apply({});
  expect(await live.blocked('InvalidCertificate')).toContain('name localhost of live-0');
  expect(stack.mongods()).toEqual([]);
  await supply(await tlsFiles(first));
  await live.ready();

  const files = await tlsFiles(second);
  await live.apply({ members: 3 });
  await supply(files);
  await crashControlPlane(stack);
  await live.ready();
  await untilServed(live, files);

  const pids = stack.mongods();
  await supply(await tlsFiles(second, { endsInMillis: 15 * SECOND }));
  await untilCondition(live, 'Expired');
  // A new agent has no open connection to the members.
  await killChild(stack.agents.get('local'));
  await stack.startAgent('local');
  await supply(files);
  await untilServed(live, files);
  expect(stack.mongods()).toEqual(pids);
});

test('A9.3 TLS is enabled with supplied and required certificates, and disabled again', async () => {
  const security = { tls: { mode: 'disabled' } };
  const live = await Database.create(stack, 'live', { type: 'Standalone', maintenance, security });
  const pids = stack.mongods();
  await live.apply({ security: { tls, authentication: { requireClientTLSAuthentication: true } } });
  expect(await live.blocked('InvalidCertificate')).toContain('prod-live-cert does not exist');
  expect(stack.mongods()).toEqual(pids);
  await supply(await tlsFiles(first));
  await live.ready();
  const { cert, key } = await makeCertificate('client', { issuer: first, names: ['client'] });
  await (await stack.connect('live', 'live-app', { cert, key })).close();
  await live.change({ security });
  expect(await live.command({ getParameter: 1, tlsMode: 1 })).toMatchObject({ tlsMode: 'disabled' });
});
