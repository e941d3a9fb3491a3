/** The database spans two equal sites, so no majority write may be lost. The first is cut off, the user fails over, and it returns, sometimes while the survivors are down. */

import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import { silence } from '../../../support/network/faults.ts';
import { type Fault, hasZones, isManagedReplicaSet } from '../../event.ts';
import { hold } from '../../failover.ts';
import { untilClientWrites, untilReady } from '../../judge/recovery.ts';
import { changeSpec } from '../../requests.ts';
import { CONFLICTS_WITH_SITES, preferSites } from '../../sites.ts';

export default {
  needs: (shape) => hasZones(shape) && isManagedReplicaSet(shape),
  neverWith: [...CONFLICTS_WITH_SITES, 'reorder-sites'],
  allows: 'delay',
  silences: true,
  async cause(scenario) {
    const { site, shop } = scenario;
    const placeDb3 = (name: string | null): Promise<string> =>
      site.belay('patch', 'host', 'db3', '-p', JSON.stringify({ spec: { failureDomains: { site: name } } }));
    await placeDb3('b');
    await preferSites(scenario, ['a', 'b'], 4);
    scenario.say('site a is cut off');
    const reconnect = silence('a');
    const releases: (() => void)[] = [];
    try {
      // This takes no turn, because a request may be waiting for it.
      await scenario.until('belay site failover a', async () => {
        await sleep(10 * SECOND);
        return (await site.stack.belay(['site', 'failover', 'a', '--yes'])).code === 0;
      });
      await untilClientWrites(scenario, shop);
      const survivors = shop.status.members?.filter((member) => member.site === 'b') ?? [];
      if (scenario.rng.chance(0.5)) releases.push(...survivors.map((member) => hold(scenario, member)));
    } finally {
      reconnect();
    }
    if (releases.length > 0) await sleep(30 * SECOND);
    for (const release of releases) release();
    await untilReady(scenario, shop);
    await preferSites(scenario, ['a', 'b'], 4);
    await placeDb3(null);
    await preferSites(scenario, ['a', 'b', 'c']);
    await changeSpec(scenario, { sites: undefined });
  },
} satisfies Fault;
