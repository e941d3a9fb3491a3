import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { makeCertificate } from '../../../test/support/certificates.ts';
import { resourceOf } from '../../../test/support/operator.ts';
import type { StringMap } from '../plan/objects.ts';
import { connect } from './connect.ts';
import { type Context, Reader } from './reader.ts';
import { encodeSecret } from './scope.ts';

function connectWith(project?: StringMap): Promise<unknown> {
  const content = async (kind: string) =>
    kind === 'Secret'
      ? { data: encodeSecret({ publicKey: 'a', privateKey: 'b' }) }
      : project && { data: project };
  return connect(new Reader({ cache: { content }, sessions: new Map() } as unknown as Context), resourceOf());
}

test('a missing project ConfigMap is reported with the one that the chart creates', () =>
  expect(connectWith()).rejects.toThrow(/shop\/project does not exist.*RELEASE-project/));

test('an unknown CA is reported with the key to set', async () => {
  const { cert, key } = await makeCertificate('api', {
    issuer: await makeCertificate('ca'),
    names: ['localhost'],
  });
  const server = createServer({ cert, key }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const baseUrl = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await expect(connectWith({ baseUrl })).rejects.toThrow(/not trusted.*set sslMMSCAConfigMap/);
});
