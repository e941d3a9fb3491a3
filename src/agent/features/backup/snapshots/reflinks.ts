/**
 * A copy of a member's data files that shares their blocks (reflinks). It is made in an instant, and takes up space only
 * as mongod overwrites the originals.
 */
import { constants } from 'node:fs';
import { copyFile, mkdir, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { inLanes } from '../../../../base/lanes.ts';
import type { Bytes } from '../../../../base/units.ts';
import { cloneObstacle } from '../../../../protocol/snapshot.ts';
import { dataUsage, readSpace } from '../../../core/host/space.ts';
import {
  Clone,
  type CloneAttempt,
  type CloneContents,
  CloneFailure,
  FILES_AT_ONCE,
  hasRead,
} from './clone.ts';
import { dataFiles } from './files.ts';
import { truncateFiles } from './scratch.ts';

const UNSUPPORTED: readonly unknown[] = ['ENOTSUP', 'EOPNOTSUPP', 'ENOTTY', 'ENOSYS', 'EXDEV', 'EINVAL'];

const reflink = (from: string, to: string): Promise<void> =>
  copyFile(from, to, constants.COPYFILE_FICLONE_FORCE);

let probes = 0;

/** Clones one small data file. Null if that gives no answer, as before mongod's first start or on a full disk. */
export async function supportsReflinks(dataPath: string): Promise<boolean | null> {
  const probe = join(dirname(dataPath), `reflink-probe-${probes++}`);
  try {
    await reflink(join(dataPath, 'storage.bson'), probe);
    await rm(probe, { force: true });
    return true;
  } catch (error) {
    return UNSUPPORTED.includes((error as NodeJS.ErrnoException).code) ? false : null;
  }
}

export class ReflinkClone extends Clone {
  readonly method = 'reflink';
  protected readonly directoryName = 'snapshot-clone';
  /** The size of each cloned file. */
  readonly files: Map<string, Bytes> = new Map();

  async obstacle(): Promise<string | null> {
    const path = this.dataPath();
    const [reflinks, space] = [await supportsReflinks(path), readSpace(path)];
    if (reflinks === null || space === null) return 'a test clone on its volume failed';
    return cloneObstacle({ ...space, reflinks, usedBytes: reflinks ? (await dataUsage(path)).bytes : 0 });
  }

  capture({ path, signal }: CloneAttempt): Promise<void> {
    const target = join(this.root, path);
    return this.step(signal, async () => {
      const files: string[] = [];
      for await (const { name, type } of dataFiles(path)) {
        if (type === 'file') files.push(name);
        else await mkdir(join(target, name), { recursive: true, mode: (await stat(join(path, name))).mode });
      }
      this.files.clear();
      await inLanes(files, FILES_AT_ONCE, async (name) => {
        signal.throwIfAborted();
        await reflink(join(path, name), join(target, name));
        this.files.set(name, (await stat(join(target, name))).size);
      });
    });
  }

  verify(read: CloneContents): void {
    if (!hasRead(read, this.files, this.anchors))
      throw new CloneFailure('the clone changed while restic read it');
  }

  /** The clone of an earlier release may have links to the member's files. */
  protected async release(directories: readonly string[]): Promise<void> {
    for (const directory of directories) await truncateFiles(directory);
  }
}
