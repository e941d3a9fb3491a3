import { expect, onTestFinished, test } from 'vitest';
import { memberFacts } from '../../test/support/channel/facts.ts';
import { makeTestCa } from '../../test/support/channel/pki.ts';
import { noHandlers, startAgent, startControlPlane } from '../../test/support/channel/rig.ts';
import type { AgentHandlers } from './clientOptions.ts';

const REPORTED = memberFacts('s', { configVersion: 1 });

async function observeWith(observe: AgentHandlers['observe']): Promise<unknown> {
  const ca = await makeTestCa();
  const control = await startControlPlane(ca);
  onTestFinished(() => control.close());
  const agent = await startAgent(ca, 'db1', [control.url], { handlers: { ...noHandlers, observe } });
  onTestFinished(() => agent.connection.close());
  agent.report({ clusterUid: null, facts: REPORTED });
  const ref = { host: 'db1', serviceId: 's' };
  await expect.poll(() => control.agents.member(ref)).not.toBeNull();
  return control.agents.observe(ref);
}

test('an observation comes from the agent, and a failed one is not replaced by the last report', async () => {
  const fresh = memberFacts('s', { configVersion: 2 });
  expect(await observeWith(async () => fresh)).toMatchObject(fresh);
  await expect(observeWith(noHandlers.observe)).rejects.toThrow();
});
