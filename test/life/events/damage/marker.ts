/** Deletes the storage's marker file, which Belay must put back. */
import { globSync, rmSync } from 'node:fs';
import { type Fault, isOnDisk, NoEffect } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'delay',
  async cause({ site }) {
    const markers = globSync(`${site.disk.files}/.belay-storage-*`);
    if (markers.length === 0) throw new NoEffect('the storage has no marker');
    for (const file of markers) rmSync(file);
  },
} satisfies Fault;
