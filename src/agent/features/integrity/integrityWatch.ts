/**
 * Follows a member's log for damaged files and rollbacks. The position in the log is stored, so what happened while the agent
 * was down is found afterwards.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { MongoClient } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import type { DatabaseFacts, MemberFacts } from '../../../protocol/facts.ts';
import type { DamagedFile } from '../../../protocol/integrity.ts';
import { backgroundWrite, readText } from '../../../system/files.ts';
import type { Inventory, ServiceRecord } from '../../core/host/inventory.ts';
import type { ServicePaths } from '../../core/layout.ts';
import { readLog } from '../monitor/logReader.ts';
import { readDamage, withCatalog, withFound, writeDamage } from './damageRecord.ts';
import { type Evidence, evidenceIn } from './logEvidence.ts';
import { preserveRollbacks } from './rollbackFiles.ts';

interface Options {
  readonly serviceId: string;
  readonly paths: ServicePaths;
  readonly inventory: Inventory;
  readonly clock: Clock;
  readonly log: Log;
  readonly pid: () => number | null;
  readonly database: () => DatabaseFacts | null;
  /** Logs in as a member, because the monitoring user may not list the catalog. */
  readonly client: () => MongoClient | null;
  /** The facts have changed. */
  readonly changed: () => void;
  /** The host has another preserved directory. */
  readonly preserved: () => void;
}

export class IntegrityWatch {
  readonly #options: Options;
  #damaged: readonly DamagedFile[] = [];
  /** What has been read from the log and is not stored yet. */
  #evidence: Evidence[] = [];
  #cursor: string | null = null;
  #isOpen = false;
  #wasServing = false;
  #readingCatalog = false;

  constructor(options: Options) {
    this.#options = options;
  }

  get facts(): Pick<MemberFacts, 'damagedFiles'> {
    return this.#damaged.length === 0 ? {} : { damagedFiles: this.#damaged };
  }

  /** Call once it is known whether the member's process runs. */
  open(): void {
    this.#isOpen = true;
    this.check();
  }

  /** A member serves again after a crash or a rollback. */
  databaseChanged(): void {
    const isServing = this.#isServing;
    if (isServing && !this.#wasServing) this.check();
    this.#wasServing = isServing;
  }

  /** Never throws. After a failure, the next call stores the same evidence. */
  check(): void {
    const { serviceId, inventory, log } = this.#options;
    const service = inventory.service(serviceId);
    if (service === null || !this.#isOpen) return;
    try {
      this.#readLog();
      this.#recordDamage(inventory.dataPath(service.volumeId));
      // A running mongod that does not serve yet may still be writing the files of a rollback.
      if (this.#options.pid() === null || this.#isServing) this.#preserveRollbacks(service);
      const cursor = this.#cursor ?? '';
      if (this.#evidence.length === 0 && readText(this.#cursorFile) !== cursor)
        backgroundWrite(this.#cursorFile, cursor);
    } catch (failure) {
      const error = asBelayError(failure).message;
      log.warn('cannot record damage or a rollback', { service: serviceId, error });
    }
  }

  /** The member is now on another data directory, about which the log so far says nothing. */
  switched(): void {
    this.#evidence = [];
    this.check();
  }

  get #cursorFile(): string {
    return join(this.#options.paths.folder, 'log-cursor');
  }

  get #isServing(): boolean {
    const database = this.#options.database();
    return database?.kind === 'reachable' && (database.state === 'PRIMARY' || database.state === 'SECONDARY');
  }

  /** Without a stored position, it starts at the end: the log of an earlier release may describe data that is gone. */
  #readLog(): void {
    this.#cursor ??= readText(this.#cursorFile) || null;
    for (let more = true; more;) {
      const page = readLog(this.#options.paths.log, 0, this.#cursor);
      this.#evidence.push(...page.lines.flatMap((line) => evidenceIn(line) ?? []));
      this.#cursor = page.cursor;
      more = page.more;
    }
  }

  #preserveRollbacks({ volumeId, owner }: ServiceRecord): void {
    const { inventory, clock, preserved } = this.#options;
    if (preserveRollbacks(inventory.volumePaths(volumeId), owner, this.#evidence, clock.now())) preserved();
    this.#evidence = [];
  }

  #recordDamage(dataPath: string): void {
    const found = this.#evidence.flatMap((each) => (each.kind === 'damage' ? each.file : []));
    this.#store(dataPath, withFound(dataPath, readDamage(dataPath), found));
    if (this.#damaged.length === 0 || !this.#isServing || this.#readingCatalog) return;
    const client = this.#options.client();
    if (client !== null) void this.#readCatalog(dataPath, client);
  }

  async #readCatalog(dataPath: string, client: MongoClient): Promise<void> {
    const before = this.#damaged;
    this.#readingCatalog = true;
    try {
      const named = await withCatalog(client, before);
      if (this.#damaged === before) this.#store(dataPath, named);
    } catch {
      // The names are optional, and the next check asks again.
    }
    this.#readingCatalog = false;
  }

  /** Reports first, because the disk may refuse the write. */
  #store(dataPath: string, files: readonly DamagedFile[]): void {
    if (!isDeepStrictEqual(files, this.#damaged)) {
      this.#damaged = files;
      this.#options.changed();
    }
    if (!isDeepStrictEqual(files, readDamage(dataPath))) writeDamage(dataPath, files);
  }
}
