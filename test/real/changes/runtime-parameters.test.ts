// @builds 7.0 8.0 8.3
import { expect, onTestFinished, test } from 'vitest';
import { isRuntimeParameter, RUNTIME_PARAMETERS } from '../../../src/model/mongodb/runtimeSettings.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { Stack } from '../../support/stack.ts';

test('the table of run-time parameters agrees with the server', async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'orders', ONE_MEMBER);
  const all = await db.command({ getParameter: { showDetails: true, allParameters: true } });
  const configured = ['shutdownTimeoutMillisForSignaledShutdown'];
  const known = [...RUNTIME_PARAMETERS].filter(([name]) => name in all && isRuntimeParameter(name, MONGODB));
  expect(known.length).toBeGreaterThan(200);
  for (const [name, value] of known) {
    const hasDefault = value !== null && !configured.includes(name);
    expect.soft(all[name], name).toMatchObject({ settableAtRuntime: true, ...(hasDefault && { value }) });
  }
});
