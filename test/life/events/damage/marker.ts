/** Deletes the storage's marker file. The status must say how to put it back. */

import { globSync, rmSync } from 'node:fs';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'delay',
  async cause(scenario) {
    const { site } = scenario;
    for (const file of globSync(`${site.disk.files}/.belay-storage-*`)) rmSync(file);
    let command: string | undefined;
    await scenario.until('a command that creates the marker', async () => {
      const { status } = (await site.stack.object('backupstorages', 'disk'))!;
      command = /touch [^\s";]+/.exec(JSON.stringify([status, scenario.shop.status]))?.[0];
      return command !== undefined;
    });
    await site.shell(command!);
  },
} satisfies Fault;
