/** A host reboots while the name of its members does not resolve. One of them is the sole member of `other`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import { processesOn } from '../../../support/hosts.ts';
import { forgetName } from '../../../support/network/faults.ts';
import { kill } from '../../../support/stack.ts';
import { type Fault, hasZones, isManagedReplicaSet } from '../../event.ts';
import { checkNoLossAdvised, untilNamed } from '../../machines.ts';
import { SHARED_HOST } from '../../site/network.ts';

export default {
  needs: (shape) => hasZones(shape) && isManagedReplicaSet(shape),
  allows: 'shared',
  onlyByName: true,
  async cause(scenario) {
    const { site, shop, other } = scenario;
    await site.killAgents([SHARED_HOST]);
    for (const pid of processesOn(site.stack, SHARED_HOST)) kill(pid);
    const restoreName = forgetName(SHARED_HOST);
    try {
      scenario.say(`${SHARED_HOST} boots, and its name does not resolve`);
      site.startAgents([SHARED_HOST]);
      await untilNamed(
        scenario,
        other,
        'MemberNameLost',
        /other-0 has a hostname that no longer leads to it/,
      );
      await sleep(10 * SECOND);
      for (const subject of [shop, other]) checkNoLossAdvised(subject);
    } finally {
      restoreName();
    }
  },
} satisfies Fault;
