/** Takes a snapshot, and waits for its proof. */
import type { Backup } from '../../../../src/model/index.ts';
import type { Change } from '../../event.ts';
import { Refusal } from '../../judge/violation.ts';
import { create } from '../../requests.ts';

export default {
  async run(scenario) {
    const name = await create(scenario, 'backups', 'backup', 'create', 'shop');
    let status: Backup['status'];
    await scenario.until(`the proof of ${name}`, async () => {
      status = (await scenario.site.stack.object('backups', name))?.status as Backup['status'];
      return status?.proof !== undefined || status?.phase === 'Failed';
    });
    const result = `the proof of ${name}: ${status?.proof?.message ?? status?.message}`;
    if (status?.proof?.state !== 'Proven') throw new Refusal(result);
    scenario.say(result);
  },
} satisfies Change;
