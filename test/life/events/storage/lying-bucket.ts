/** Gives one kind of wrong answer about a third of the stored files. The files themselves stay intact. */

import { setTimeout as sleep } from 'node:timers/promises';
import { hash } from '../../../../src/base/rng.ts';
import { SECOND } from '../../../../src/base/units.ts';
import { LIES } from '../../../support/lyingGateway.ts';
import { type Fault, isOnS3 } from '../../event.ts';

export default {
  needs: isOnS3,
  allows: 'loss',
  cause(scenario) {
    const lie = scenario.rng.pick(LIES);
    scenario.say(`the bucket's answers are wrong: ${lie}`);
    const affects = (key: string): boolean => /restic\/|oplog\//.test(key) && hash(key) % 3 === 0;
    return scenario.site.bucket.gateway.lying([lie], affects, () => sleep(45 * SECOND));
  },
} satisfies Fault;
