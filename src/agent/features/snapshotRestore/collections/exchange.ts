/**
 * Replaces ordinary collections while the application runs, so that their names are never free. README.md in this folder has a
 * worked example, and swapOrder.ts decides the order of the steps.
 *
 * Each name involves three collections. The *live* collection, or *target*, is the one that the application uses. The *copy* has
 * the restored data, and takes the name with one `renameCollection` that has `dropTarget`. That command drops the live collection,
 * so its documents are first written to an *undo copy*.
 *
 * The job *follows* these collections with a change stream. It applies the application's writes to the undo copy, and notices if
 * anything writes to the copy. The journal records all progress, so another member can continue at any point.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type MongoClient, UUID } from 'mongodb';
import { formatPosition } from '../../../../base/oplogPosition.ts';
import { formatList, type Millis, SECOND } from '../../../../base/units.ts';
import { sizeOf } from '../../../../collections/cursor.ts';
import type { Id } from '../../../../collections/ids.ts';
import { differingFields } from '../../../../collections/options.ts';
import { unless } from '../../../../driver/command.ts';
import { catchUp, FALLING_BEHIND, MAX_LAG, NO_PACE, UndoCopyFailure, withReading } from './catchUp.ts';
import { type Change, changesBetween, isRouter, markOplog, type Watched } from './changes.ts';
import { copyOf, definitionOf, shardingOf } from './commands.ts';
import { buildIndexes } from './copy.ts';
import { changedCopy, checkCollection, checkDocuments, copyIn, recordChecksum } from './copyChecks.ts';
import { passTtlsOn, withoutExpiry } from './expiry.ts';
import { type Journal, type Step, stepOf } from './journal.ts';
import { drop, find, isRefusal, type Listed, permanentFailure, REPLACED } from './live.ts';
import {
  indexBuilds,
  LOCK_PAUSE,
  longTransactions,
  pauseForLock,
  TRANSACTION_LIMIT,
  tryWithLock,
} from './locks.ts';
import { expiredDocuments, hasSameKey } from './losses.ts';
import { renameCommand, storedAt, type Task } from './place.ts';
import { isSelected } from './selection.ts';
import { keptName, setExpiry } from './swap.ts';
import { type CopyFacts, FIRST_STEP, nextStep, type SwapStep } from './swapOrder.ts';
import { UndoCopy } from './undoCopy.ts';
import { UnknownDiff } from './updateDiff.ts';
import { setZones, zonesOf } from './zones.ts';

/** During long work, the job reads the change stream this often, so that its own writes do not push unread changes out of the oplog. */
const FOLLOW_EVERY: Millis = 3 * SECOND;
/** Before a rename, the change stream is read again if the last reading is older than this, and older than that reading took. */
const CHECK_AGE: Millis = SECOND;
/** How often a sharded swap waits for long transactions. This is limited, because other tenants may start new ones all the time. */
const MAX_TRANSACTION_WAITS = 3;
/** The error codes of a rename whose target has changed. NamespaceExists (48) means that the name has another collection than expected. */
const OUTDATED = [...REPLACED, 48];
const INEXACT_ORDER =
  'this MongoDB release does not describe its updates exactly, so after an undo, documents that were updated during this restore may have their fields in another order';

/** The state of one name during the exchange. `undo` is the step that gives the name back to the replaced data. */
interface Entry extends Task, CopyFacts {
  step: Step;
  undo: Step | undefined;
  undoCopy?: UndoCopy | undefined;
  target?: CopyFacts['target'];
  isRenamed: boolean;
}

/** Whether the copy already has the target's name, for example because an earlier member has renamed it. */
const hasName = async (task: Task): Promise<boolean> =>
  task.step.action === 'rename' && (await storedAt(task))?.uuid === task.step.uuid;

function copyingOf({ copying }: Task): NonNullable<Task['copying']> {
  if (copying === undefined) throw permanentFailure('the swap was interrupted');
  return copying;
}

export class Exchange {
  readonly #client: MongoClient;
  readonly #journal: Journal;
  /** The unfinished tasks that have a copy. */
  readonly #entries: readonly Entry[];
  /** Finds the entry of a change event by the namespace of its live collection, its copy or its undo copy. */
  readonly #byNamespace: ReadonlyMap<string, Entry>;
  /** The entries whose changes are still read. An entry leaves this list once the change stream has been read up to its rename. */
  #followed: readonly Entry[];
  /** The entries that must be prepared before the next rename, because they are new or one of their collections has changed. */
  readonly #toPrepare = new Set<Entry>();
  readonly #first: Task;
  /** The oplog timestamp up to which the change stream has been read. */
  #readUntil: bigint | undefined;
  /** When that reading ended, by `performance.now()`, and how long it took. */
  #readAt: Millis = 0;
  #lag: Millis = 0;
  #pace = NO_PACE;
  #usesDiffs = true;
  #transactionWaits = 0;
  /** A rename has succeeded, or an earlier member may have sent one. The swap can then no longer be abandoned. */
  #hasBegun = false;

  constructor(tasks: readonly [Task, ...Task[]]) {
    [this.#first] = tasks;
    this.#journal = this.#first.journal;
    this.#client = this.#first.db.client;
    this.#entries = tasks
      .filter(({ step }) => step.copy !== '' && !step.isRenamed)
      .map((task) => ({ ...task, undo: undefined, isRenamed: false }));
    this.#byNamespace = new Map(
      this.#entries.flatMap((entry) =>
        [entry.name, entry.step.copy, keptName(entry)].map((name) => [
          `${entry.db.databaseName}.${name}`,
          entry,
        ]),
      ),
    );
    this.#followed = this.#entries;
  }

  /**
   * Swaps all ordinary collections. If MongoDB refuses a command before the first rename, the error is thrown, and nothing is replaced.
   * A later refusal is recorded as the `obstacle` of its step, and the other collections are still swapped.
   */
  async run(): Promise<void> {
    await this.#load();
    const isSharded = this.#first.copying !== undefined && (await isRouter(this.#client));
    await this.#orRecordObstacle(this.#entries, async () => {
      for (let step = FIRST_STEP; step.kind !== 'finish';)
        step = await this.#attempt(
          nextStep(step, {
            copies: this.#entries,
            hasBegun: this.#hasBegun,
            hasChanges: this.#toPrepare.size > 0,
            isCurrent: !this.#isReadingOlderThan(Math.max(CHECK_AGE, this.#lag)),
            awaitsTransactions: isSharded && this.#transactionWaits < MAX_TRANSACTION_WAITS,
          }),
        );
    });
    await this.#journal.record({ isExchanged: true });
  }

  /** Runs a step and returns it, or returns `refused` if it has failed for one collection only. */
  async #attempt(step: SwapStep): Promise<SwapStep> {
    const entry = this.#entries[step.copy ?? -1];
    if (entry === undefined) return this.#perform(step, this.#first).then(() => step);
    const isDone = await this.#orRecordObstacle([entry], () => this.#perform(step, entry));
    return isDone ? step : { ...step, kind: 'refused' };
  }

  async #perform({ kind, copy, attempts }: SwapStep, { waiting }: Task): Promise<void> {
    switch (kind) {
      case 'prepare':
        return this.#prepareChanged();
      case 'awaitTransactions':
        return this.#awaitTransactions();
      case 'awaitIndexBuilds':
        return this.#awaitIndexBuilds();
      case 'catchUp':
        return this.#catchUp(FOLLOW_EVERY);
      case 'giveUp':
        throw permanentFailure(
          `an application keeps changing the definition of ${[...this.#toPrepare][0]?.step.to}; stop that, and try again`,
        );
      // Once the journal has `swapFrom`, a cancelled job finishes the swap, because stopping would leave only some collections replaced.
      case 'markStart':
        return this.#journal.record({ swapFrom: formatPosition(this.#readUntil! + 1n) });
      case 'unmarkStart':
        return this.#journal.confirm({ $unset: { swapFrom: 1 } });
      case 'rename':
        return this.#rename(this.#entries[copy!]!);
      case 'pause':
        return pauseForLock(this.#client, waiting, attempts);
      case 'finish':
        return this.#finish();
    }
  }

  /** Sets the TTLs of the renamed copies, and gives the undo copies the writes from just before their renames. */
  async #finish(): Promise<void> {
    const renamed = this.#entries.filter(({ isRenamed }) => isRenamed);
    for (const entry of renamed)
      await this.#orRecordObstacle([entry], () => setExpiry(entry, entry.name, entry.step.definition));
    await this.#readChanges();
    for (const entry of renamed) {
      if (entry.undoCopy) await recordChecksum(entry, entry.undo!, entry.undoCopy.checksum);
      await passTtlsOn(this.#client, entry.step);
      await this.#update(entry, { isRenamed: true });
    }
  }

  /** Reads from the journal how far an earlier run has come. */
  async #load(): Promise<void> {
    const { readUntil, swapFrom } = (await this.#journal.head()) ?? {};
    this.#readUntil = readUntil === undefined ? undefined : BigInt(readUntil);
    for (const entry of this.#entries) {
      const undo = await this.#journal.recordedUndoStep(entry.index);
      entry.undo = undo;
      if (undo?.isBehind && (await find(entry.db, undo.copy))?.uuid === undo.uuid)
        entry.undoCopy = new UndoCopy(entry.db, undo);
      entry.isRenamed = swapFrom !== undefined && (await hasName(entry));
      // A cancelled job has no time to read whole collections, so it trusts the journal that a copy and its undo copy are ready.
      if (entry.step.isChecked && entry.undoCopy) entry.target = undo?.original;
      if (entry.copying || entry.target === undefined) this.#toPrepare.add(entry);
    }
    // A sharded cluster may still be running the rename of an earlier member.
    this.#hasBegun = swapFrom !== undefined;
  }

  /** Runs `work`. If MongoDB refuses it after the swap has begun, records the reason as the entries' `obstacle`, and returns false. */
  async #orRecordObstacle(entries: readonly Entry[], work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      if (!isRefusal(error) || !this.#hasBegun) throw error;
      for (const entry of entries)
        await this.#update(entry, { obstacle: entry.step.obstacle ?? error.message });
      return false;
    }
  }

  async #update(entry: Entry, change: Partial<Step>): Promise<void> {
    entry.step = { ...entry.step, ...change };
    await this.#journal.updateStep(entry.index, change);
  }

  /** Prepares the entries that need it. It builds the indexes of all their copies, then checks the copies, and then makes the undo copies. */
  async #prepareChanged(): Promise<void> {
    const due = [...this.#toPrepare];
    this.#toPrepare.clear();
    const forEach = async (work: (entry: Entry) => Promise<void>): Promise<void> => {
      for (const entry of due) {
        if (!entry.isRenamed && entry.step.obstacle === undefined)
          await this.#orRecordObstacle([entry], () => work(entry));
        await this.#followIfDue();
      }
    };
    await forEach(async (entry) => {
      const { db, step } = entry;
      await checkCollection(entry).catch(async (error: unknown) => {
        if (!(await hasName(entry))) throw error;
      });
      if (!step.isChecked && step.action === 'rename')
        await buildIndexes(
          { ...copyingOf(entry), label: ` of ${step.to}` },
          copyIn(db, step),
          withoutExpiry(step.definition),
        );
    });
    if (this.#readUntil === undefined) await this.#saveProgress(await markOplog(this.#client));
    await forEach((entry) => this.#check(entry));
    await forEach((entry) => this.#recordTarget(entry));
  }

  async #check(entry: Entry): Promise<void> {
    if (entry.step.isChecked) return;
    copyingOf(entry).context.progress('indexes', 0, 0, `checking the data for ${entry.step.to}`);
    await checkDocuments(entry, () => this.#followIfDue());
    const notes = await expiredDocuments(entry.db, entry.step);
    await this.#update(entry, { isChecked: !this.#toPrepare.has(entry), notes });
  }

  /** Finds the collection that has the target's name now, and records how an undo returns it. */
  async #recordTarget(entry: Entry): Promise<void> {
    const { db, step } = entry;
    if (step.action !== 'rename') return;
    const live = await storedAt(entry);
    if (live?.uuid === step.uuid) {
      entry.isRenamed = true;
      return;
    }
    entry.target = live && (live.kind === 'collection' ? live.uuid : undefined);
    if (live && entry.target) entry.undo = await this.#undoStepFor(entry, live);
    else {
      if (entry.undo?.copy) await drop(db, entry.undo.copy);
      entry.undoCopy = undefined;
      entry.undo = live === null ? stepOf('remove', step.to) : undefined;
    }
    await this.#journal.setUndoStep(entry.index, entry.undo);
  }

  /** Makes the undo copy, and returns the step that would rename it back. An earlier undo copy is reused if it has the same source, options and shard key. */
  async #undoStepFor(entry: Entry, live: Listed): Promise<Step> {
    const source = copyOf(entry.db, live);
    const definition = await definitionOf(source, live.options, await shardingOf(source));
    const undo = stepOf('rename', entry.step.to, { definition, original: live.uuid });
    if (this.#journal.attempt.discards) return undo;
    const earlier = entry.undoCopy?.step;
    const fits =
      earlier?.original === live.uuid &&
      differingFields(earlier.definition.options, definition.options).length === 0 &&
      hasSameKey(earlier.definition, definition) &&
      (await find(entry.db, earlier.copy))?.uuid === earlier.uuid;
    if (fits) return { ...earlier, definition };
    return this.#copy(entry, live, { ...undo, copy: keptName(entry), isBehind: true }).catch(
      (error: unknown) => {
        throw isRefusal(error) && !(error instanceof UndoCopyFailure)
          ? new UndoCopyFailure(`cannot keep ${undo.to} for an undo: ${error.message}`)
          : error;
      },
    );
  }

  async #copy(entry: Entry, live: Listed, undo: Step): Promise<Step> {
    const { context, guard } = copyingOf(entry);
    const { db, name } = entry;
    const { size } = await db.command({ collStats: name });
    let done = 0;
    const show = (activity = `copying the current ${undo.to} for an undo`): void =>
      context.progress('copy', done, Math.max(done, size), this.#pace.isBehind ? FALLING_BEHIND : activity);
    show();
    await this.#journal.confirm();
    await guard?.admitLive(this.#client, undo.to, undo.definition);
    const copy = await UndoCopy.create(copyOf(db, live), undo);
    entry.undoCopy = copy;
    if (undo.definition.sharding) await setZones(db, undo.copy, await zonesOf(db, name));
    for (let from: Id | null | undefined; from !== null; await this.#followIfDue())
      from = await copy.fill(from, async (batch) => {
        await guard?.pace(sizeOf(batch), show);
        entry.advance();
        done += sizeOf(batch);
        show();
        return !this.#isReadingOlderThan(FOLLOW_EVERY);
      });
    return copy.step;
  }

  #isReadingOlderThan(age: Millis): boolean {
    return performance.now() - this.#readAt > age;
  }

  /** Long work calls this between its parts. It reads the change stream if the last reading is too old. */
  async #followIfDue(): Promise<void> {
    this.#first.advance();
    if (this.#readUntil !== undefined && this.#isReadingOlderThan(FOLLOW_EVERY)) await this.#catchUp(MAX_LAG);
  }

  /** Reads the change stream until the undo copies lag by less than `goal`. After the first rename it reads only once, so that the swap ends sooner. */
  #catchUp(goal: Millis): Promise<void> {
    return this.#hasBegun
      ? this.#readChanges()
      : catchUp(
          goal,
          (check) => this.#readChanges(check),
          (reason) => this.#first.waiting(this.#pace.isBehind ? FALLING_BEHIND : reason),
        );
  }

  async #saveProgress(readUntil: bigint): Promise<void> {
    await this.#journal.record({ readUntil: String(readUntil) });
    [this.#readUntil, this.#readAt] = [readUntil, performance.now()];
  }

  #watched(): Watched {
    const names = this.#followed.flatMap(({ name, step, undoCopy }) =>
      undoCopy ? [step.copy, name] : step.copy,
    );
    return { databases: this.#journal.attempt.databases, names, usesDiffs: this.#usesDiffs };
  }

  async #readChanges(afterBatch?: () => void): Promise<void> {
    const start = performance.now();
    let measured = { at: start, position: this.#readUntil! };
    const measure = (position: bigint): void => {
      const at = performance.now();
      const covered = Number((position >> 32n) - (measured.position >> 32n)) * SECOND;
      this.#pace = withReading(this.#pace, at - measured.at, covered);
      measured = { at, position };
      if (this.#pace.isBehind && !this.#hasBegun) this.#first.waiting(FALLING_BEHIND);
    };
    const now = await markOplog(this.#client);
    try {
      for await (const batch of changesBetween(this.#client, this.#watched(), this.#readUntil! + 1n, now)) {
        // Only the timestamps before this batch are complete, because the changes of one transaction share a timestamp and can span batches.
        await this.#saveProgress(batch[0]!.timestamp - 1n);
        for (const [entry, changes] of Map.groupBy(batch, ({ namespace }) =>
          this.#byNamespace.get(namespace),
        ))
          if (entry !== undefined) await this.#follow(entry, changes);
        this.#first.advance();
        measure(batch.at(-1)!.timestamp);
        afterBatch?.();
      }
    } catch (error) {
      if (!(error instanceof UnknownDiff)) throw error;
      if (!this.#usesDiffs)
        throw new UndoCopyFailure('this MongoDB release describes updates in an unknown form');
      this.#usesDiffs = false;
      await this.#journal.confirm({ $addToSet: { notes: INEXACT_ORDER } });
      return this.#readChanges(afterBatch);
    }
    await this.#saveProgress(now);
    measure(now);
    this.#followed = this.#followed.filter(({ isRenamed }) => !isRenamed);
    this.#lag = this.#readAt - start;
  }

  /** Applies the live collection's writes to the undo copy. A write to the copy or a changed definition makes the entry need preparing again. */
  async #follow(entry: Entry, changes: readonly Change[]): Promise<void> {
    const { db, step, undoCopy } = entry;
    await undoCopy?.apply(
      changes.flatMap(({ uuid, write }) => (write && uuid === undoCopy.step.original ? write : [])),
    );
    const ofCopy = changes.filter(
      ({ namespace, type }) => namespace === `${db.databaseName}.${step.copy}` && type !== 'rename',
    );
    const isWritten = entry.checksDocuments && step.hasChecksum && ofCopy.some(({ write }) => write);
    if (entry.isRenamed) {
      if (isWritten)
        await this.#update(entry, {
          obstacle: changedCopy(step, 'it got a write at the moment of the swap, and is in use').message,
        });
      return;
    }
    // Another collection was renamed to the live name. Its writes under its former name were not followed, so a new undo copy is needed.
    if (changes.some(({ type, namespace }) => type === 'rename' && namespace === step.to)) {
      entry.undoCopy = undefined;
      await this.#journal.setUndoStep(entry.index, undefined);
    }
    if (isWritten || ofCopy.some(({ write }) => !write)) await this.#update(entry, { isChecked: false });
    if (isWritten || changes.some(({ write }) => !write)) this.#toPrepare.add(entry);
  }

  async #awaitTransactions(): Promise<void> {
    let open = await longTransactions(this.#client);
    if (open.length > 0) this.#transactionWaits++;
    for (const end = performance.now() + TRANSACTION_LIMIT; open.length > 0 && performance.now() < end;) {
      this.#first.waiting(`waiting for ${formatList(open)}`);
      await sleep(LOCK_PAUSE);
      await this.#followIfDue();
      open = (await longTransactions(this.#client)).filter((each) => open.includes(each));
    }
  }

  /** Waits for index builds, because MongoDB renames no collection during one. The wait has no limit, because a build that is running counts as the job's progress. */
  async #awaitIndexBuilds(): Promise<void> {
    for (const { replaces = [] } = this.#journal.attempt; ; await this.#followIfDue()) {
      const building = (await indexBuilds(this.#client)).find((namespace) => isSelected(replaces, namespace));
      if (building === undefined) return;
      this.#first.waiting(`waiting for an index build on ${building}; dropping that index ends it`);
      await sleep(SECOND);
    }
  }

  async #rename(entry: Entry): Promise<void> {
    entry.swapping();
    entry.isRenamed = await this.#tryRename(entry);
    this.#hasBegun ||= entry.isRenamed;
  }

  /**
   * Renames a copy over its target. Zones belong to the cluster's layout, so the copy gets those of the
   * target. MongoDB drops no target that has zones.
   */
  async #tryRename(entry: Entry): Promise<boolean> {
    const { db, name, step, target, undo } = entry;
    const zones = undo?.definition.sharding ? await zonesOf(db, undo.copy || name) : [];
    if (zones.length > 0 && hasSameKey(step.definition, undo!.definition))
      await setZones(db, step.copy, zones);
    if (zones.length > 0) await setZones(db, name, []);
    const command = { ...renameCommand(entry), ...(target && { dropTarget: new UUID(target) }) };
    const keepZones = async (): Promise<false> => {
      if (zones.length > 0) await setZones(db, name, zones);
      return false;
    };
    try {
      const isDone = await unless(OUTDATED, tryWithLock(this.#client.db('admin'), command, entry.waiting));
      if (isDone === null) this.#toPrepare.add(entry);
      return isDone || (await hasName(entry)) || (await keepZones());
    } catch (error) {
      if (isRefusal(error)) await keepZones();
      throw error;
    }
  }
}
