import { expect, onTestFinished, test, vi } from 'vitest';
import { goalConfig } from '../../test/support/channel/facts.ts';
import { makeTestCa } from '../../test/support/channel/pki.ts';
import { noHandlers, startAgent, startControlPlane } from '../../test/support/channel/rig.ts';
import { DAY, MINUTE } from '../base/units.ts';
import { systemClock } from '../engine/systemClock.ts';

test('a request that arrives after its time limit is not carried out, whatever the clock of the agent shows', async () => {
  const ca = await makeTestCa();
  const control = await startControlPlane(ca);
  onTestFinished(() => control.close());
  let uptime = 400 * DAY;
  const publish = vi.fn();
  const clock = { ...systemClock, monotonic: () => uptime };
  const agent = await startAgent(ca, 'db1', [control.url], {
    clock,
    handlers: { ...noHandlers, publish: async () => publish() },
  });
  onTestFinished(() => agent.connection.close());
  await expect.poll(() => control.agents.host('db1')).not.toBeNull();
  const send = () =>
    control.agents.publish({ host: 'db1', serviceId: 's' }, goalConfig('canary'), { lease: 'a', epoch: 1 });

  const late = send();
  uptime += MINUTE;
  await expect(late).rejects.toMatchObject({ code: 'RequestExpired' });
  expect(publish).not.toHaveBeenCalled();
  await send();
  expect(publish).toHaveBeenCalledOnce();
});
