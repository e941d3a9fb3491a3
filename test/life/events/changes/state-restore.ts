/** Returns the control plane to a state that precedes a snapshot, which it must then adopt. */

import { MINUTE } from '../../../../src/base/units.ts';
import type { Change } from '../../event.ts';
import { Violation } from '../../judge/violation.ts';
import { create, usableBackups } from '../../requests.ts';
import { backUpState, restoreState } from '../../stateRestore.ts';

export default {
  async run(scenario) {
    await backUpState(scenario);
    const name = await create(scenario, 'backups', 'backup', 'create', 'shop');
    const { pbmName } =
      (await usableBackups(scenario)).find(({ metadata }) => metadata.name === name)?.status ?? {};
    await restoreState(scenario);
    if (
      !(await scenario.within(3 * MINUTE, async () =>
        (await usableBackups(scenario)).some(({ status }) => status?.pbmName === pbmName),
      ))
    )
      throw new Violation('Recovers', `the restored control plane has not adopted the snapshot ${pbmName}`);
  },
} satisfies Change;
