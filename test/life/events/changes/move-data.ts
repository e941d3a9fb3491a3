/** Moves the data of the primary to another directory of its host. */
import { mkdtempSync } from 'node:fs';
import { type Change, isManagedReplicaSet } from '../../event.ts';
import { memberIn, operate } from '../../requests.ts';

export default {
  needs: isManagedReplicaSet,
  // The faults of disks expect the volumes in the agent's directory.
  onlyByName: true,
  run: (scenario) =>
    operate(scenario, {
      type: 'MoveData',
      member: memberIn(scenario, 'PRIMARY')?.name,
      directory: mkdtempSync(`${scenario.site.stack.dir}/moved-`),
    }),
} satisfies Change;
