/** `mongodb.com/v1` documents over an existing database. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CliRig, makeCli } from '../../../test/support/cli/rig.ts';
import { type Json, ORDERS, orders } from '../../../test/support/server/rig.ts';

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
  'convert and apply of version %s keep the running build',
  async (version) => {
    const converted = await cli.belay(['convert', '-f', '-'], {
      stdin: JSON.stringify(foreign({}, version)),
    });
    expect(converted.err).toContain('series 8.0');
    expect((await cli.belay(['apply', '-f', '-'], { stdin: converted.out })).code).toBe(0);
    expect((await stored()).spec.version).toBe('8.0.32-14');
  },
);
