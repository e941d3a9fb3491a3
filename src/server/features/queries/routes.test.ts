import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ApiRig, makeApi, ORDERS, orders } from '../../../../test/support/server/rig.ts';

let api: ApiRig;
beforeAll(async () => {
  api = await makeApi();
  await api.call('PUT', ORDERS, { body: orders() });
});
afterAll(() => api.close());

test.each([
  'samples',
  'samples?since=0',
  'metric-history',
  'metric-history?since=0&until=1',
  'metric-history?since=0&until=9007199254740991&group=Routers',
  'builds',
  'slow-queries',
  'slow-queries?hours=1&all=false',
  'unused-indexes',
  'current-ops',
])('%s is served', async (route) => expect((await api.call('GET', `${ORDERS}/${route}`)).status).toBe(200));

test.each([
  ['slow-queries?hours=25', 'hours must be an integer from 1 to 24'],
  ['slow-queries?collection=.', 'collection must be DATABASE or DATABASE.COLLECTION'],
  ['metric-history?since=2&until=1', 'until must not be before since'],
  ['metric-history?group=a/b', 'group must be the name of a replica set, or Routers'],
  ['current-ops?all=yes', 'all must be true or false'],
  ['members/orders-0/log?tail=1&since=1', 'tail cannot be combined with since or until'],
  ['members/orders-0/log?since=2&until=1', 'until must not be before since'],
])('%s is refused', async (route, detail) =>
  expect((await api.call('GET', `${ORDERS}/${route}`)).body).toMatchObject({ code: 'Malformed', detail }),
);
