/** Gets the application's whole database back under another name, and drops that copy. */
import type { Change } from '../../event.ts';
import { compare, offeredPosition } from '../../judge/exact.ts';
import { create } from '../../requests.ts';
import { readIds } from '../../site/application.ts';

export default {
  async run(scenario) {
    const { flags, expected } = offeredPosition(scenario, { inPlace: true });
    const copy = scenario.newName('tenant');
    const selection = ['--collection', 'live.*', '--as', `${copy}.*`];
    await create(scenario, 'restores', 'restore', 'create', 'shop', ...flags, ...selection);
    const found = await scenario.asAdmin((client) => readIds(client, 'writes', copy));
    compare(scenario, `the database with ${flags.join(' ')}`, found, expected());
    await scenario.asAdmin((client) => client.db(copy).dropDatabase());
  },
} satisfies Change;
