/** Gets the collection back under another name, and drops that copy. */
import type { Change } from '../../event.ts';
import { compare, offeredTime } from '../../judge/exact.ts';
import { create } from '../../requests.ts';
import { NAMESPACE, readIds } from '../../site/application.ts';

export default {
  async run(scenario) {
    const { flags, expected } = offeredTime(scenario, { inPlace: true });
    const copy = scenario.newName('copy');
    const selection = ['--collection', NAMESPACE, '--as', `live.${copy}`];
    await create(scenario, 'restores', 'restore', 'create', 'shop', ...flags, ...selection);
    const found = await scenario.asAdmin((client) => readIds(client, copy));
    compare(scenario, `the collection with ${flags.join(' ')}`, found, expected());
    await scenario.asAdmin((client) => client.db('live').dropCollection(copy));
  },
} satisfies Change;
