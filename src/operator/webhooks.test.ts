import { expect, test } from 'vitest';
import { reviewResource } from './webhooks.ts';

const database = (spec: object) => ({ kind: 'MongoDB', metadata: { namespace: 'a', name: 'orders' }, spec });

test.each([
  [{}, false],
  [{ deletionProtection: false }, true],
])('a protected MongoDB can be changed to %j: %s', async (spec, allowed) => {
  const request = { object: database(spec), oldObject: database({ deletionProtection: true }) };
  expect(await reviewResource({} as never, request as never)).toMatchObject({ allowed });
});
