/** Kills a primary, which its agent starts again. */
import { type Fault, isManaged, NoEffect } from '../../event.ts';
import { memberIn } from '../../requests.ts';

export default {
  needs: isManaged,
  allows: 'delay',
  async cause(scenario) {
    const serviceId = memberIn(scenario, 'PRIMARY')?.serviceId;
    if (scenario.site.processesOf(serviceId).length === 0) throw new NoEffect('the member was not running');
    scenario.site.killMember(serviceId);
  },
} satisfies Fault;
