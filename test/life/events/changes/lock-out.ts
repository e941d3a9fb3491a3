/** Locks out the system users and a second application user, which the scenario's own client must not notice. */
import { strict as assert } from 'node:assert';
import { user } from '../../../support/documents.ts';
import { type Change, isManaged } from '../../event.ts';
import { operate } from '../../requests.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { stack } = scenario.site;
    await stack.apply(user('shop', 'laptop'));
    await stack.untilPhase('shop-laptop', 'Ready', 'default', 'mongodbusers');
    await scenario.asAdmin(async (client) => {
      const read = (): Promise<unknown> => client.db('laptop').collection('notes').findOne();
      await read();
      await scenario.until(
        'the lock-out is confirmed',
        async () => (await stack.belay(['lock-out', '--user', 'shop-laptop'])).code === 0,
      );
      await assert.rejects(read);
    }, 'shop-laptop');
    await operate(scenario, { type: 'RotateUsers', endConnections: true });
  },
} satisfies Change;
