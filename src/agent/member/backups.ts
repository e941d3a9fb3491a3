/** A member's backups: its goal on disk, and the commands that change it. Without a goal it has no files, timers or facts. */

import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { asBelayError } from '../../base/error.ts';
import { decode, reveal } from '../../channel/wire.ts';
import {
  BACKUPS_NOT_ENABLED,
  type BackupCommand,
  type BackupFacts,
  type BackupGoal,
  backupGoal,
  STALE_BACKUP_GOAL,
} from '../../protocol/backups.ts';
import type { CommandOutcome } from '../../protocol/goalConfig.ts';
import { makeFolder, PRIVATE, readJson, writeJson } from '../../system/files.ts';
import { done } from '../core/database/commandContext.ts';
import type { BackupMember, BackupMethod, MemberStop } from '../features/backup/method.ts';
import { backupMethods } from '../features/backup/methods.ts';
import { BackupSession, JOBS_DIRECTORY } from '../features/backup/session.ts';
import { refusedHere } from '../features/commands/localRefusals.ts';

const refuse = (codeName: string, message: string): CommandOutcome =>
  refusedHere(codeName, message, 'transient');

export class MemberBackups {
  readonly #member: BackupMember;
  readonly #goalPath: string;
  readonly #methods: readonly BackupMethod[];
  #goal: BackupGoal | null = null;
  #session: BackupSession | null = null;
  #reported: BackupFacts | undefined;
  #resetting = false;

  constructor(member: BackupMember) {
    const changed = (): void => {
      const facts = this.#session?.facts;
      if (isDeepStrictEqual(facts, this.#reported)) return;
      this.#reported = facts;
      member.changed();
    };
    this.#member = { ...member, changed };
    this.#goalPath = join(member.directory, 'goal.json');
    this.#methods = backupMethods(this.#member);
  }

  /** Loads the goal. Damaged files do not keep mongod from starting. */
  open(): void {
    for (const method of this.#methods) method.open?.();
    if (!existsSync(this.#goalPath)) return;
    try {
      this.#follow(decode(backupGoal, readJson(this.#goalPath), 'goal'));
    } catch (error) {
      const { log, directory } = this.#member;
      log.error('cannot load the backup state', { directory, error: asBelayError(error).message });
    }
  }

  get facts(): { readonly backup?: BackupFacts } {
    return this.#session === null ? {} : { backup: this.#session.facts };
  }

  get goal(): BackupGoal | null {
    return this.#goal;
  }

  redact(text: string): string {
    return this.#session?.queue.redactor.text(text) ?? text;
  }

  /** Why mongod must not be started now. */
  get mongodHeldBecause(): string | undefined {
    return this.#methods.map((method) => method.mongodHeldBecause).find(Boolean);
  }

  run(command: BackupCommand): CommandOutcome {
    if (this.#member.jobs.signal.aborted) return refuse('ServiceNotFound', 'the member is being stopped');
    if (this.#resetting) return refuse(BACKUPS_NOT_ENABLED, 'the member is switching its data directory');
    const queue = this.#session?.queue;
    if (command.kind === 'setBackupGoal') {
      const { goal } = command;
      if (this.#goal !== null && goal.version < this.#goal.version)
        return refuse(STALE_BACKUP_GOAL, `backup goal ${goal.version} is older than ${this.#goal.version}`);
      makeFolder(this.#member.directory);
      writeJson(this.#goalPath, reveal(goal), PRIVATE);
      this.#follow(goal);
    } else if (queue && command.kind === 'cancelBackupJob') queue.cancel(command.requestId);
    else if (queue && command.kind === 'allowSnapshotLock') queue.allowLock(command.requestId);
    else if (queue && command.kind === 'startBackupJob' && this.#goal?.run)
      queue.add(command.requestId, command.job);
    else return refuse(BACKUPS_NOT_ENABLED, 'backups are not enabled on this member');
    this.wake();
    this.#member.changed();
    return done();
  }

  async uploadWrites(location: string, from: string): Promise<string | null> {
    for (const method of this.#methods) if (method.uploadWrites) return method.uploadWrites(location, from);
    return null;
  }

  databaseChanged(): void {
    for (const method of this.#methods) method.databaseChanged?.();
  }

  wake(): void {
    this.#session?.wake();
  }

  /** The methods get the goal even if no session can start, because it may require that mongod stays stopped. */
  #follow(goal: BackupGoal): void {
    this.#goal = goal;
    for (const method of this.#methods) method.follow?.(goal);
    if (this.#session === null) {
      this.#session = new BackupSession(this.#member, this.#methods, goal);
      this.wake();
    }
    this.#session.follow(goal);
  }

  async beforeMongodStops(stop: MemberStop): Promise<void> {
    for (const method of this.#methods) await method.beforeMongodStops?.(stop);
  }

  /** Stops the backup jobs. The archive continues until `close`, because mongod is still running. */
  async stop(): Promise<void> {
    await this.#session?.end();
    await Promise.all(this.#methods.map((method) => method.stop?.(this.#session)));
  }

  /** Stops the methods and forgets the goal and the jobs, which belong to a history that the member leaves. */
  async reset(): Promise<void> {
    this.#resetting = true;
    try {
      await this.stop();
      this.#session = null;
      this.#goal = null;
      this.#reported = undefined;
      for (const method of this.#methods) method.forget?.();
      for (const path of [this.#goalPath, join(this.#member.directory, JOBS_DIRECTORY)])
        rmSync(path, { recursive: true, force: true });
    } finally {
      this.#resetting = false;
    }
  }

  /** Resolves when a member that a snapshot had locked is unlocked, or does not answer. */
  async close(): Promise<void> {
    void this.#session?.end();
    await Promise.all(this.#methods.map((method) => method.close()));
  }
}
