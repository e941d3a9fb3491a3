/**
 * Moves a member's volume to another directory of its host. See decision 74.
 *
 * The files are copied while the member runs, and brought up to date before its next start with the move's restart token.
 * Within one file system, a rename takes the place of both. Any failure before the switch deletes the copy.
 */

import { realpathSync } from 'node:fs';
import { mkdir, rename, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { attempt, succeeds } from '../../../base/attempt.ts';
import type { Log } from '../../../base/log.ts';
import type { DataMoveReport } from '../../../protocol/dataMove.ts';
import type { CommandOutcome, MemberCommand } from '../../../protocol/goalConfig.ts';
import { atomicWrite, readJson, readText, writeJson } from '../../../system/files.ts';
import type { WorkGroup } from '../../../system/work.ts';
import { done } from '../../core/database/commandContext.ts';
import { removeInPlace } from '../../core/host/inventory.ts';
import {
  hasVolume,
  linkTarget,
  oldPlace,
  prepareLink,
  settleLink,
  switchLink,
} from '../../core/host/volumeLink.ts';
import { OWNER_FILE } from '../../core/layout.ts';
import { refusedHere } from '../commands/localRefusals.ts';
import { checkTarget } from './target.ts';
import { VolumeCopy } from './volumeCopy.ts';

interface DataMoveOptions {
  /** Where the move is recorded. */
  readonly file: string;
  /** The volume's path in the agent's directory. */
  readonly folder: () => string;
  readonly jobs: WorkGroup;
  readonly log: Log;
  readonly changed: () => void;
  /** Runs `work` while no other job writes to the volume. */
  readonly whileIdle: (work: () => Promise<void>) => Promise<void>;
}

/** Stored before anything is written to the target. */
interface MoveRecord {
  readonly id: string;
  readonly target: string;
  /** Where the old files are after the switch. Absent once the move has ended. */
  readonly old?: string;
  /** Where the data directory led, if it was a link. Those files are not Belay's to delete. */
  readonly linked?: string;
}

const stagingOf = (target: string): string => `${target}.incoming`;
const INTERRUPTED = 'the agent or its host restarted during the copy';

export class DataMove {
  readonly #options: DataMoveOptions;
  #report: DataMoveReport | undefined;
  #record: MoveRecord | null = null;
  /** Null if a rename is enough. */
  #copy: VolumeCopy | null = null;
  #abort = new AbortController();
  /** The first pass and the deletions run one after the other. */
  #work: Promise<unknown> = Promise.resolve();

  constructor(options: DataMoveOptions) {
    this.#options = options;
  }

  get facts(): { readonly dataMove?: DataMoveReport } {
    return this.#report ? { dataMove: this.#report } : {};
  }

  /** Completes or reverts the move of an earlier agent. Call before anything reads the volume. */
  open(): void {
    const record = readJson(this.#options.file) as MoveRecord | null;
    if (record === null) return;
    this.#report = { id: record.id, state: 'moved', message: record.target, percent: 100 };
    if (record.old === undefined) return;
    this.#record = record;
    this.#report = { ...this.#report, state: 'failed', message: INTERRUPTED };
    this.#settle(INTERRUPTED);
  }

  run(command: Extract<MemberCommand, { kind: 'copyVolume' | 'discardVolumeCopy' }>): CommandOutcome {
    if (this.#report?.state === 'switching')
      return refusedHere('MemberChanged', 'a move of the volume is being completed', 'transient');
    if (command.kind === 'discardVolumeCopy') this.#discard(command.id);
    else if (this.#report?.id !== command.id) this.#start(command.id, command.directory);
    return done();
  }

  #start(id: string, directory: string): void {
    const { jobs, log } = this.#options;
    if (this.#report?.state === 'switched') {
      log.warn('keeping the old files of a member that has not started since its move', {
        path: this.#record?.old,
      });
      this.#record = null;
    }
    this.#abort.abort();
    if (this.#record !== null) this.#settle('another move has begun');
    const earlier = this.#work;
    const abort = new AbortController();
    this.#abort = abort;
    this.#report = { id, state: 'copying', message: directory, percent: 0 };
    this.#work = jobs
      .run('copy of the volume', (stopped) =>
        earlier.then(() => this.#begin(id, directory, AbortSignal.any([stopped, abort.signal]))),
      )
      .catch(
        (error: Error) =>
          abort.signal.aborted || this.#settle(jobs.signal.aborted ? INTERRUPTED : error.message),
      );
    this.#options.changed();
  }

  #discard(id: string): void {
    if (this.#report?.id !== id || !['copying', 'copied'].includes(this.#report.state)) return;
    this.#abort.abort();
    this.#settle('the move was cancelled');
  }

  /** Call before every start, with mongod stopped. Returns whether the volume has moved. */
  async beforeStart(restartToken: string | null): Promise<boolean> {
    const [report, record] = [this.#report, this.#record];
    if (report?.state === 'failed' && record !== null) this.#settle(report.message);
    if (report?.state !== 'copied' || report.id !== restartToken || record === null) return false;
    this.#set({ state: 'switching', percent: 0 });
    const failure = await this.#options.jobs
      .run('move of the volume', (signal) => this.#options.whileIdle(() => this.#switch(record, signal)))
      .then(
        () => '',
        (error: Error) => error.message,
      );
    return this.#settle(failure);
  }

  /** mongod has answered, so the old files are no longer needed. */
  confirm(): void {
    const record = this.#record;
    if (this.#report?.state !== 'switched' || record?.old === undefined) return;
    const { old } = record;
    this.#record = null;
    this.#clean('deletion of the old files of a volume', async () => {
      const isOther = attempt(() => realpathSync(old) !== realpathSync(record.target), false);
      const failure = isOther && (await removeInPlace(old).catch((error: Error) => error.message));
      await rm(stagingOf(record.target), { recursive: true, force: true }).catch(() => {});
      // The record stays for the next agent's report, but must not lead to another deletion.
      attempt(() => writeJson(this.#options.file, { id: record.id, target: record.target }), undefined);
      const outdated = record.linked ? `; the outdated files in ${record.linked} are yours to delete` : '';
      const left = failure ? `; delete its old files in ${old} yourself: ${failure}` : '';
      if (this.#report?.id === record.id)
        this.#set({ state: 'moved', message: record.target + left + outdated });
    });
  }

  async #begin(id: string, directory: string, signal: AbortSignal): Promise<void> {
    const { file } = this.#options;
    const folder = this.#options.folder();
    if (!hasVolume(folder)) throw new Error('the volume is missing; mount its disk');
    const target = await checkTarget(folder, directory);
    signal.throwIfAborted();
    const source = realpathSync(folder);
    if (source === target) return this.#set({ state: 'moved', message: target });
    const linked = linkTarget(join(folder, 'data'));
    const old = linkTarget(folder) === null ? oldPlace(folder) : source;
    const record = { id, target, old, ...(linked && { linked }) };
    writeJson(file, record);
    this.#record = record;
    prepareLink(folder, target);
    const staging = stagingOf(target);
    await rm(staging, { recursive: true, force: true });
    this.#copy =
      linked === null && (await canRename(source, staging))
        ? null
        : new VolumeCopy(source, staging, directory);
    if (this.#copy !== null) await mkdir(staging, { mode: 0o700 });
    await this.#copy?.run('first', signal, (percent) => this.#progress(percent));
    signal.throwIfAborted();
    this.#set({ state: 'copied', message: target, percent: 100 });
  }

  async #switch({ target }: MoveRecord, signal: AbortSignal): Promise<void> {
    const folder = this.#options.folder();
    await this.#copy?.run('second', signal, (percent) => this.#progress(percent));
    signal.throwIfAborted();
    // A source disk that has gone looks like a volume without files.
    const marker = readText(join(folder, OWNER_FILE));
    if (marker === null) throw new Error('the volume went missing during the copy');
    if (this.#copy !== null) atomicWrite(join(this.#copy.files, OWNER_FILE), marker);
    switchLink(folder, this.#copy?.files ?? realpathSync(folder), target);
  }

  /** Ends the move by what is on the disks, and returns whether it has taken place. */
  #settle(failure: string): boolean {
    const record = this.#record;
    // After an error, the next start of the member tries again.
    const place = record && attempt(() => settleLink(this.#options.folder(), record.target), 'missing');
    if (record !== null && place === 'new') {
      this.#set({ state: 'switched', message: record.target, percent: 100 });
      return true;
    }
    this.#set({ state: 'failed', message: failure });
    if (record === null || place === 'missing') return false;
    this.#record = null;
    this.#clean('deletion of the copy of a volume', async () => {
      for (const path of [stagingOf(record.target), record.target])
        await rm(path, { recursive: true, force: true, maxRetries: 5 });
      await rm(this.#options.file, { force: true });
    });
    return false;
  }

  /** The record stays until the files are gone, so that the next agent continues. */
  #clean(name: string, work: () => Promise<void>): void {
    const { jobs, log } = this.#options;
    const earlier = this.#work;
    this.#work = jobs
      .run(name, () => earlier.then(work))
      .catch((error: unknown) => log.warn(`${name} failed`, { error: String(error) }));
  }

  #progress(percent: number): void {
    if (percent !== this.#report?.percent) this.#set({ percent });
  }

  #set(change: Partial<DataMoveReport>): void {
    this.#report &&= { ...this.#report, ...change };
    this.#options.changed();
  }
}

/** Two mounts of one file system have the same device, so only an attempt tells. */
async function canRename(source: string, staging: string): Promise<boolean> {
  const probe = join(source, 'move-probe');
  await mkdir(probe, { recursive: true });
  const isRenamed = await succeeds(rename(probe, staging));
  await rmdir(isRenamed ? staging : probe);
  return isRenamed;
}
