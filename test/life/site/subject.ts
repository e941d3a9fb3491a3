/** One database with its application, and what its status has offered so far. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { documentOf } from '../../support/backups.ts';
import type { Fields } from '../../support/database.ts';
import { APP } from '../../support/external/replicaSet.ts';
import type { Stack } from '../../support/stack.ts';
import { Ledger } from '../judge/ledger.ts';
import { Application } from './application.ts';
import type { Owner } from './owner.ts';

const CLIENT_OPTIONS = { serverSelectionTimeoutMS: 10 * SECOND, socketTimeoutMS: 30 * SECOND };

/** Both ends can be restored. */
export interface Range {
  readonly from: Millis;
  readonly to: Millis;
  readonly cloneOnly: boolean;
}

export class Subject {
  readonly name: string;
  readonly ledger = new Ledger();
  readonly application: Application;
  /** The periods in which collections were replaced. A restore to a time inside a swap is refused. */
  readonly replacements: Omit<Range, 'cloneOnly'>[] = [];
  /** The user's file. */
  spec: Fields;
  status: Partial<MongoDBStatus> = {};
  /** When the request for `status` was sent. */
  readAt: Millis = 0;
  isReady = false;
  readonly #stack: Stack;
  #stopped = false;

  constructor(stack: Stack, name: string, spec: Fields, owner?: Owner) {
    this.#stack = stack;
    this.name = name;
    this.spec = spec;
    this.application = new Application(
      () => owner?.set.connect(APP, CLIENT_OPTIONS) ?? stack.connect(name, `${name}-app`, CLIENT_OPTIONS),
      this.ledger,
    );
  }

  get document(): Fields {
    return documentOf('MongoDB', this.name, this.spec);
  }

  get ranges(): readonly Range[] {
    return (this.status.backup?.restorable ?? []).map(({ from, to, cloneOnly = false }) => ({
      from: Math.min(Date.parse(from) + SECOND, Date.parse(to)),
      to: Date.parse(to),
      cloneOnly,
    }));
  }

  get rangesInPlace(): readonly Range[] {
    return this.ranges.filter(({ cloneOnly }) => !cloneOnly);
  }

  /** The ranges, without the replacements. */
  targets(inPlace: boolean): readonly Range[] {
    return this.replacements.reduce(
      (ranges, { from, to }) =>
        ranges
          .flatMap((range) => [
            { ...range, to: Math.min(range.to, Math.floor(from / SECOND) * SECOND) },
            { ...range, from: Math.max(range.from, Math.ceil(to / SECOND) * SECOND) },
          ])
          .filter((range) => range.from <= range.to),
      inPlace ? this.rangesInPlace : this.ranges,
    );
  }

  get isBackupReady(): boolean {
    return this.status.conditions?.find(({ type }) => type === 'BackupReady')?.status === 'True';
  }

  offers(time: Millis): boolean {
    return this.ranges.some(({ from, to }) => from <= time && time <= to);
  }

  async watch(): Promise<void> {
    while (!this.#stopped) {
      // The control plane may be down.
      await this.#read().catch(() => {});
      await sleep(SECOND);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.application.stop();
  }

  /** The parts of the status that explain a failure. */
  summary(): string {
    const { phase, now, conditions, warnings, remedies, backup } = this.status;
    const texts = conditions?.map(
      ({ type, status, reason, message }) => `${type}=${status} ${reason}: ${message}`,
    );
    return JSON.stringify({ phase, now, conditions: texts, warnings, remedies, backup }, null, 1);
  }

  async #read(): Promise<void> {
    const sentAt = Date.now();
    const object = await this.#stack.object('mongodb', this.name);
    this.status = (object?.status ?? {}) as Partial<MongoDBStatus>;
    this.readAt = sentAt;
    this.isReady =
      this.status.phase === 'Ready' && this.status.observedGeneration === object?.metadata.generation;
    const { ranges } = this;
    for (const write of this.ledger.acknowledged().filter(({ offeredAt }) => offeredAt === undefined)) {
      const later = ranges.filter(({ to }) => write.ackedAt < to);
      if (later.length > 0) write.passedAt ??= Date.now();
      if (later.some(({ from }) => from <= write.ackedAt + 2 * SECOND)) write.offeredAt = Date.now();
    }
  }
}
