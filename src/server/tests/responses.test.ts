import { hasSubscribers } from 'node:diagnostics_channel';
import { expect, expectTypeOf, test } from 'vitest';
import { responseProblems } from '../../../test/support/responseSchemas.ts';
import type { AutomationStatus } from '../../api/automationStatus.ts';
import type { Goal, goalSchema } from '../../operator/plan/automationConfig.ts';

const TOKEN = { id: '1f', token: 'belay_x', expiresAt: null };

test.each([
  [200, TOKEN, []],
  [200, { ...TOKEN, id: 1 }, ['/id must be string']],
  [200, { ...TOKEN, token: undefined }, ["required property 'token'"]],
  [200, { ...TOKEN, more: true }, ['additional properties']],
  [201, TOKEN, ['the status is not declared']],
])('the check of responses judges %i %j', (status, body, problems) => {
  const sent = { method: 'POST', path: '/api/v1/tokens', type: 'application/json' };
  expect(responseProblems({ ...sent, status, payload: JSON.stringify(body) })).toEqual(
    problems.map((text) => expect.stringContaining(text)),
  );
});

test('the setup file watches the servers of these tests', () =>
  expect(hasSubscribers('fastify.initialization')).toBe(true));

test('the automation status has every field that the operator parses', () => {
  type Parsed = keyof ReturnType<typeof goalSchema.shape.belay.unwrap>['shape'];
  expectTypeOf<Parsed>().toExtend<keyof AutomationStatus['belay']>();
  expectTypeOf<AutomationStatus['processes'][number]>().toExtend<Omit<Goal['processes'][number], 'plan'>>();
});
