/** Checks the directory to which a volume is to move. Each error says what the user can do. */

import { constants } from 'node:fs';
import { access, lstat, realpath, stat, statfs } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { succeeds } from '../../../base/attempt.ts';
import { type Bytes, formatBytes } from '../../../base/units.ts';
import { cloneReserve } from '../../../protocol/snapshot.ts';
import { directoriesAbove } from '../../../system/durable.ts';
import { readMounts } from '../../../system/mounts.ts';
import type { Space } from '../../core/host/space.ts';
import { placeIn } from '../../core/host/volumeLink.ts';
import { OWNER_FILE } from '../../core/layout.ts';

/** The `f_type` of tmpfs and ramfs. */
const IN_MEMORY: readonly number[] = [0x01_02_19_94, 0x85_84_58_f6];

/** The volume's new path in `directory`, without links. It is the present one if the volume is already there. */
export async function checkTarget(folder: string, directory: string): Promise<string> {
  const real = await realpath(directory).catch(() => null);
  // A missing directory may be a disk that is not mounted, so it is never created.
  if (real === null || !(await stat(real)).isDirectory())
    throw new Error(`${directory} is not a directory; mount its disk, or create it`);
  const [source, target] = [await realpath(folder), placeIn(real, folder)];
  if (source === target) return target;
  if (!(await succeeds(access(real, constants.W_OK | constants.X_OK))))
    throw new Error(`the agent cannot write to ${directory}; run chown ${userInfo().username} on it`);
  if (IN_MEMORY.includes((await statfs(real)).type))
    throw new Error(`${directory} is in memory, so a reboot would lose the data; choose a disk`);
  const own = await Promise.all(
    [dirname(folder), dirname(dirname(folder)), join(folder, 'data')].map((path) => realpath(path)),
  );
  for (const parent of [real, ...directoriesAbove(real)])
    if (own.includes(parent) || (await succeeds(stat(join(parent, OWNER_FILE)))))
      throw new Error(
        `${directory} is inside ${parent}, whose files Belay manages; choose another directory`,
      );
  if (await succeeds(lstat(target)))
    throw new Error(`${target} exists; delete it, or choose another directory`);
  const volumes = await realpath(dirname(folder));
  const mount = readMounts().find(
    ({ point }) => point === join(volumes, basename(folder)) || point.startsWith(`${source}/`),
  );
  if (mount !== undefined)
    throw new Error(
      `${mount.point} is a mount point, which cannot be moved; use belay replace or belay move`,
    );
  return target;
}

/** Throws unless the disk keeps its reserve after `bytes` more, because other members may depend on it. */
export function requireRoom(directory: string, space: Space | null, bytes: Bytes): void {
  if (space === null) throw new Error(`${directory} cannot be read; check its disk`);
  const needed = bytes + cloneReserve(space.totalBytes);
  if (space.freeBytes < needed)
    throw new Error(
      `${directory} has ${formatBytes(space.freeBytes)} free, and needs ${formatBytes(needed)}; free some space, or choose a larger disk`,
    );
}
