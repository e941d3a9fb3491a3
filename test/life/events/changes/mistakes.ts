/** Applies a wrong storage password and an unconfirmed shorter window. Both must be refused, and cost no restorable time. */
import { type Change, NoEffect } from '../../event.ts';
import { Refusal, Violation } from '../../judge/violation.ts';
import { backupPolicy, create } from '../../requests.ts';
import type { Scenario } from '../../scenario.ts';

const WRONG_PASSWORD = {
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'snapshot-password' },
  stringData: { password: 'a-wrong-password' },
};

async function expectRefusal({ site }: Scenario, document: unknown, refusal: RegExp): Promise<void> {
  const answer = await site
    .belayWith(JSON.stringify(document), 'apply', '-f', '-')
    .catch((error: unknown) => {
      if (!(error instanceof Refusal && refusal.test(error.message))) throw error;
    });
  if (answer !== undefined) throw new Violation('Safe defaults', `a mistake was accepted: ${answer}`);
}

export default {
  async run(scenario) {
    const { shop, period } = scenario;
    const oldest = shop.ranges[0]?.from;
    if (oldest === undefined) throw new NoEffect('no time is restorable');
    const backup = { ...backupPolicy(scenario), recoveryWindow: '20s' };
    await expectRefusal(scenario, WRONG_PASSWORD, /previous password/);
    await expectRefusal(scenario, { ...shop.document, spec: { ...shop.spec, backup } }, /add --yes/);
    // A snapshot needs the password, and lets retention delete the older ones.
    await create(scenario, 'backups', 'backup', 'create', 'shop');
    if (scenario.damagedAt !== undefined || period.faults.includes('loss')) return;
    await scenario.until('the oldest time is still offered', () => shop.offers(oldest));
  },
} satisfies Change;
