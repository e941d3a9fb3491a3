/** Deletes the storage's marker file, which Belay must put back. */
import { globSync, rmSync } from 'node:fs';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'delay',
  async cause({ site }) {
    for (const file of globSync(`${site.disk.files}/.belay-storage-*`)) rmSync(file);
  },
} satisfies Fault;
