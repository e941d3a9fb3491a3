import { expect, expectTypeOf, test } from 'vitest';
import { client } from './client.ts';
import type { PlanAnswer } from './preview.ts';

const call = client(async (method, url, { body }) => ({ method, url, body }));

test('parameters are escaped, and undefined ones are left out', async () => {
  const query = { limit: 5, labelSelector: 'a=b&c', continue: undefined };
  expect(await call('GET namespaces/{ns}/mongodb', { params: { ns: 'a/b' }, query })).toEqual({
    method: 'GET',
    url: '/api/v1/namespaces/a%2Fb/mongodb?limit=5&labelSelector=a%3Db%26c',
  });
  expect(await call('GET /healthz')).toEqual({ method: 'GET', url: '/healthz' });
});

test('the route gives the types of the input and the response', async () => {
  const input = { params: { ns: 'shop', name: 'orders' }, body: {} };
  const route = 'PUT namespaces/{ns}/mongodb/{name}';
  expectTypeOf((await call(route, input)).kind).toEqualTypeOf<'MongoDB'>();
  expectTypeOf(await call(route, { ...input, query: { dryRun: 'plan' } })).toEqualTypeOf<PlanAnswer>();
  // @ts-expect-error: the role does not exist.
  const made = await call('POST tokens', { body: { name: 'ci', role: 'root' } });
  // @ts-expect-error: the response has no such field.
  expect(made.secret).toBeUndefined();
});
