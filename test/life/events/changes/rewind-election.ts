/** Kills every primary in the middle of a tenant's swap. */
import { type Change, isManaged } from '../../event.ts';
import { rewind } from '../../rewind.ts';

export default {
  needs: isManaged,
  allows: 'delay',
  run: (scenario) =>
    rewind(scenario, async () => {
      for (const { state, serviceId } of scenario.shop.status.members ?? [])
        if (state === 'PRIMARY') scenario.site.killMember(serviceId);
    }),
} satisfies Change;
