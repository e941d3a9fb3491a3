/** `mongodb.com/v1` documents over an existing database. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type CliRig, makeCli } from '../../../../test/support/cli/rig.ts';
import { type Json, ORDERS, orders } from '../../../../test/support/server/rig.ts';
import { secretOf } from '../../../../test/support/suppliedCertificates.ts';

const foreign = (metadata: Json = {}, version = '8.0.12'): Json => ({
  ...orders({ version }, metadata),
  apiVersion: 'mongodb.com/v1',
});

let cli: CliRig;
const stored = async () => (await cli.api.call('GET', ORDERS)).body;
beforeAll(async () => {
  cli = await makeCli();
  await cli.api.call('PUT', ORDERS, { body: foreign() });
  await cli.api.clock.advance(10_000);
});
afterAll(() => cli?.close());

test('PUT honours the resourceVersion, unless the document was exported from Kubernetes', async () => {
  const put = async (metadata: Json) =>
    (await cli.api.call('PUT', ORDERS, { body: foreign(metadata) })).status;
  const { uid, resourceVersion } = (await stored()).metadata;
  expect(await put({ resourceVersion })).toBe(200);
  expect(await put({ resourceVersion: '1' })).toBe(409);
  expect(await put({ resourceVersion: '1', uid })).toBe(409);
  expect(await put({ resourceVersion: '1', uid: 'of-kubernetes' })).toBe(200);
  expect(
    (await cli.api.call('POST', '/api/v1/apply', { body: foreign({ resourceVersion: '1' }) })).status,
  ).toBe(200);
});

test.each(['8.0.12', '8.0.12-ent'])(
  'convert and apply of version %s ask for that release',
  async (version) => {
    const converted = await cli.belay(['convert', '-f', '-'], {
      stdin: JSON.stringify(foreign({}, version)),
    });
    expect((await cli.belay(['apply', '-f', '-'], { stdin: converted.out })).code).toBe(0);
    expect((await stored()).spec.version).toBe('8.0.12');
  },
);

describe('convert and apply of a resource with certsSecretPrefix', () => {
  const apply = (stdin: string, ...flags: string[]) => cli.belay(['apply', '-f', '-', ...flags], { stdin });
  const tlsOf = async (name: string) =>
    (await cli.api.call('GET', ORDERS.replace('orders', name))).body.spec.security.tls;
  const applySecret = (name: string) => apply(JSON.stringify(secretOf(name, { 'tls.crt': 'placeholder' })));
  async function converted(name: string): Promise<string> {
    const security = { certsSecretPrefix: 'mdb', tls: { ca: 'my-ca' } };
    const resource = { ...orders({ version: '8.0.12', security }, { name }), apiVersion: 'mongodb.com/v1' };
    return (await cli.belay(['convert', '-f', '-'], { stdin: JSON.stringify(resource) })).out;
  }

  test('without the Secrets, Belay issues the certificates, and later Secrets lock no client out', async () => {
    const output = await converted('issued');
    expect(output).toContain('certsSecretPrefix: mdb');
    expect((await apply(output, '--dry-run')).err).toContain('Belay issues the certificates');
    expect((await apply(output)).code).toBe(0);
    const tls = await tlsOf('issued');
    expect(tls).toMatchObject({ mode: 'requireTLS' });
    expect([tls.certsSecretPrefix, tls.ca]).toEqual([undefined, undefined]);

    expect((await applySecret('mdb-issued-cert')).err).toContain('issued does not use this Secret');
    expect((await apply(output)).err).toContain('not in effect yet');
    expect(await tlsOf('issued')).toEqual(tls);
  });

  test('with the Secrets, they are used and therefore checked', async () => {
    await applySecret('mdb-supplied-cert');
    const { code, err } = await apply(await converted('supplied'));
    expect([code, err]).toEqual([4, expect.stringContaining('Secret mdb-supplied-cert: tls.key is missing')]);
  });

  test('without the annotation, the database waits for the Secrets', async () => {
    const output = (await converted('strict')).replace(/.*belay.dev\/certificates.*\n/, '');
    expect((await apply(output)).err).toContain('Secret mdb-strict-cert does not exist yet');
    expect(await tlsOf('strict')).toMatchObject({ certsSecretPrefix: 'mdb', ca: 'my-ca' });
  });
});

test('the mode disabled says that the backups end, so it needs no consent', async () => {
  const apply = (backup: Json) => {
    const document = foreign({ name: 'modes' });
    return cli.api.call('POST', '/api/v1/apply', {
      body: { ...document, spec: { ...(document['spec'] as Json), backup } },
    });
  };
  await apply({ storage: 'main' });
  expect((await apply({ mode: 'disabled' })).body.losses).toMatchObject([
    { kind: 'protection', refused: false },
  ]);
});
