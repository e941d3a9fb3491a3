/** Lets retention delete snapshots and oplog, with a short window and a schedule that runs every minute. */
import type { Change } from '../../event.ts';
import { backupPolicy, changeSpec } from '../../requests.ts';

export default {
  async run(scenario) {
    const policy = backupPolicy(scenario);
    const oldest = scenario.shop.ranges[0]?.from ?? 0;
    const schedules = [{ name: 'often', cron: '* * * * *', keep: 1 }];
    await changeSpec(scenario, { backup: { ...policy, recoveryWindow: '20s', schedules } });
    await scenario.until('the retention', () => (scenario.shop.ranges[0]?.from ?? 0) > oldest);
    await changeSpec(scenario, { backup: policy });
  },
} satisfies Change;
