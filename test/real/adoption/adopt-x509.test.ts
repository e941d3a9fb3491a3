/** Takes over a replica set whose members authenticate to each other with certificates. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { makeCertificate } from '../../support/certificates.ts';
import { adopt, blockersOf, type Run } from '../../support/external/adopt.ts';
import { Adoption } from '../../support/external/adoption.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { Stack } from '../../support/stack.ts';
import { secretOf } from '../../support/suppliedCertificates.ts';

const MEMBERS = 'O=Example, OU=orders';

test('members with X.509 are adopted without a key, and the finish restarts none', async () => {
  const [stack, set] = await Promise.all([
    Stack.start(),
    ExternalSet.start({
      members: [{}, {}, { config: { arbiterOnly: true } }],
      tlsMode: 'requireTLS',
      attributes: MEMBERS,
      args: ['--clusterAuthMode', 'x509'],
    }),
  ]);
  onTestFinished(async () => void (await Promise.all([stack.stop(), set.stop()])));
  const issue = (attributes: string): ReturnType<typeof makeCertificate> =>
    makeCertificate('orders', { issuer: set.ca!, names: ['localhost', '127.0.0.1'], attributes });
  const [right, wrong] = [await issue(MEMBERS), await issue('O=Example, OU=other')];
  const discover = ({ key, cert }: typeof right): Promise<Run> => {
    const file = path.join(stack.dir, 'new.pem');
    writeFileSync(file, key + cert);
    return adopt(stack, set.uri(null), 'orders', '--certificate', file);
  };
  const supply = ({ key, cert }: typeof right): Promise<unknown> =>
    stack.apply(secretOf('adopted-orders-cert', { 'tls.crt': cert, 'tls.key': key, 'ca.crt': set.ca?.cert }));

  expect(blockersOf(await discover(wrong))).toEqual(['WrongCertificate']);
  const { spec } = parse((await discover(right)).out);
  const orders = new Adoption(stack, set, { ...spec, adoption: { seeds: spec.adoption.seeds } });
  await supply(wrong);
  const { out, err } = await stack.belay(['plan', '-f', '-'], JSON.stringify(orders.document()));
  expect(out + err).toContain('does not accept the certificate of the new members');
  await supply(right);

  const term = await orders.term();
  await orders.underOldWriter(async () => {
    await stack.apply(orders.document());
    await orders.takenOver();
    expect(await stack.run('adopt', 'finish', 'orders', '--yes')).toContain('destroy their private keys');
    await orders.ready();
  });
  expect(await orders.command({ replSetGetStatus: 1 })).toMatchObject({
    term: term + 1,
    members: [{}, {}, {}],
  });
  expect(await orders.commandOnEach({ getParameter: 1, clusterAuthMode: 1 })).toMatchObject(
    Array(3).fill({ clusterAuthMode: 'x509' }),
  );
});
