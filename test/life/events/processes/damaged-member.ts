/** An index file of one member gets a wrong checksum, and a query crashes the member on it. */
import { existsSync } from 'node:fs';
import { MINUTE } from '../../../../src/base/units.ts';
import { Database } from '../../../support/database.ts';
import { damageIndex, fillIndexed, problemsWith, readIndex } from '../../../support/integrity.ts';
import { type Fault, isManagedReplicaSet, NoEffect } from '../../event.ts';
import { Violation } from '../../judge/violation.ts';
import { memberIn } from '../../requests.ts';

export default {
  needs: isManagedReplicaSet,
  allows: 'delay',
  async cause(scenario) {
    const { site, shop, rng, period } = scenario;
    const db = new Database(site.stack, shop.name, shop.spec);
    const collection = scenario.newName('indexed');
    const member = memberIn(scenario, rng.pick(['PRIMARY', 'SECONDARY']));
    if (member === undefined) throw new NoEffect('the database has no member');
    let file: string;
    try {
      await scenario.asAdmin((client) => fillIndexed(client, collection));
      file = await damageIndex(db, member, collection);
    } catch (error) {
      if (period.isAlone) throw error;
      throw new NoEffect(`the other event kept ${member.name} from being damaged: ${error}`);
    }
    const isKnown = (): boolean => problemsWith(shop.status, 'DataDamaged').length > 0 || !existsSync(file);
    const isReported = await scenario.within(3 * MINUTE, async () => {
      await readIndex(db, member, collection).catch(() => {});
      return scenario.within(MINUTE / 3, isKnown);
    });
    if (!isReported)
      throw new Violation('Recovers', `the status does not report the damaged file of ${member.name}`);
  },
} satisfies Fault;
