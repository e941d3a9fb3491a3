/** Hard links to the files of a checkpoint. The tables are linked outside the lock, so linking many of them does not prolong it. */
import { createReadStream } from 'node:fs';
import { link, mkdir, readdir, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { BACKUP_FILE, parseBackupFile } from '../../../../backup/snapshots/contents.ts';
import { inLanes } from '../../../../base/lanes.ts';
import { ignoreMissing } from '../../../core/host/dataTree.ts';
import { CloneFailure, FILES_AT_ONCE, SpoiledClone } from './clone.ts';
import { dataFiles } from './files.ts';

/** mongod builds the metadata again from `BACKUP_FILE`, and the journal is linked under the lock. */
const LEFT_OUT = /^(WiredTiger\.(wt|turtle|backup)|journal\/)/;

const isTable = (name: string): boolean => name.endsWith('.wt');

export class CheckpointLinks {
  readonly #from: string;
  readonly #to: string;
  readonly #signal: AbortSignal;
  readonly #linked = new Set<string>();
  #lastJournalFile: string | undefined;

  constructor(from: string, to: string, signal: AbortSignal) {
    this.#from = from;
    this.#to = to;
    this.#signal = signal;
  }

  get count(): number {
    return this.#linked.size;
  }

  /** mongod may delete the file of a dropped table right after the unlock, although the checkpoint lists it. */
  async beforeLock(): Promise<void> {
    await mkdir(this.#to, { recursive: true, mode: 0o700 });
    const files: string[] = [];
    for await (const { name, type } of dataFiles(this.#from)) {
      if (type === 'directory') await mkdir(join(this.#to, name), { recursive: true, mode: 0o700 });
      else if (!LEFT_OUT.test(name)) files.push(name);
    }
    await inLanes(files, FILES_AT_ONCE, (name) => this.#link(name).catch(ignoreMissing));
    this.#lastJournalFile = (await this.#journal()).at(-1);
  }

  /** The lock starts a new journal file, which gets the later writes. */
  async underLock(): Promise<void> {
    const journal = await this.#journal();
    if (journal.pop() === this.#lastJournalFile)
      throw new CloneFailure('fsyncLock did not start a new journal file');
    await Promise.all([BACKUP_FILE, ...journal].map((name) => this.#link(name)));
  }

  /** Leaves exactly the tables of the checkpoint. */
  async afterLock(): Promise<void> {
    const { tables } = await parseBackupFile(createReadStream(join(this.#to, BACKUP_FILE)));
    const listed = new Set(tables.map(({ name }) => name));
    if (!listed.has('_mdb_catalog.wt')) throw new CloneFailure(`${BACKUP_FILE} has an unknown format`);
    for (const name of [...listed].filter((each) => !this.#linked.has(each))) {
      await mkdir(dirname(join(this.#to, name)), { recursive: true, mode: 0o700 });
      await this.#link(name).catch(ignoreMissing);
    }
    for (const name of [...this.#linked].filter((each) => isTable(each) && !listed.has(each))) {
      await rm(join(this.#to, name));
      this.#linked.delete(name);
    }
    await inLanes(listed, FILES_AT_ONCE, async (name) => {
      const inodeIn = async (directory: string): Promise<bigint | undefined> =>
        (await stat(join(directory, name), { bigint: true }).catch(ignoreMissing))?.ino;
      const [linked, current = linked] = [await inodeIn(this.#to), await inodeIn(this.#from)];
      if (linked === undefined || current !== linked)
        throw new SpoiledClone(`mongod deleted ${name} before it was linked`);
    });
  }

  async #journal(): Promise<string[]> {
    const names = await readdir(join(this.#from, 'journal'));
    return names.flatMap((name) => (name.startsWith('WiredTigerLog.') ? `journal/${name}` : [])).sort();
  }

  async #link(name: string): Promise<void> {
    this.#signal.throwIfAborted();
    await link(join(this.#from, name), join(this.#to, name));
    this.#linked.add(name);
  }
}
