/** Overwrites a field in the application's documents, and takes that back while the application keeps writing. */
import { formatMoment, SECOND } from '../../../../src/base/units.ts';
import { type Change, isManagedReplicaSet, NoEffect } from '../../event.ts';
import { Violation } from '../../judge/violation.ts';
import { create } from '../../requests.ts';
import { NAMESPACE } from '../../site/application.ts';

const WRONG = { mistake: true };

export default {
  needs: isManagedReplicaSet,
  async run(scenario) {
    const { shop } = scenario;
    if (shop.ranges.length === 0) throw new NoEffect('no time is restorable');
    const from = Date.now() - (Date.now() % SECOND);
    await scenario.asAdmin((client) =>
      client.db('live').collection('writes').updateMany({}, { $set: WRONG }),
    );
    const until = Date.now();
    await scenario.until('the mistake is restorable', () => shop.offers(until + SECOND));
    const period = ['--time', formatMoment(from), '--until', formatMoment(until)];
    const selection = [...period, '--collection', NAMESPACE, '--fields', 'mistake', '--yes'];
    await create(scenario, 'restores', 'restore', 'revert', 'shop', ...selection);
    const left = await scenario.asAdmin(async (client) => {
      const writes = client.db('live').collection('writes');
      return writes.countDocuments(WRONG);
    });
    if (left > 0) throw new Violation('Exact', `a revert has left the wrong field in ${left} documents`);
  },
} satisfies Change;
