/** Compares a member with the storage of its archive whenever it becomes primary. The member serves meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises';
import { backoff } from '../../../../base/backoff.ts';
import { equalValues } from '../../../../base/equal.ts';
import { asBelayError } from '../../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { BackupFacts } from '../../../../protocol/backups.ts';
import type { ComparisonFacts, LaterWrites } from '../../../../protocol/comparison.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import { abortable } from '../../../../system/clock.ts';
import { dropClient, endpointOf, internalLogin, openClient } from '../../../core/database/mongo.ts';
import type { BackupMember, BackupMethod, Convergence, Session } from '../method.ts';
import { compareWithStorage } from './compare.ts';

const FIRST_RETRY: Millis = 2 * SECOND;
const LONGEST_RETRY: Millis = MINUTE;

/** A process that is primary in one term, and the directory to which it archives. */
interface Subject {
  readonly pid: number | null;
  readonly term: number;
  readonly location: string;
}

interface Run {
  readonly subject: Subject;
  readonly abort: AbortController;
  facts: ComparisonFacts;
}

export class MemberComparison implements BackupMethod {
  readonly #member: BackupMember;
  #run: Run | undefined;

  constructor(member: BackupMember) {
    this.#member = member;
  }

  facts(session: Session): Pick<BackupFacts, 'comparison'> {
    const subject = this.#subject(session);
    return subject === null ? {} : { comparison: this.#runOf(subject)?.facts ?? pending(subject) };
  }

  async converge(session: Session): Promise<Convergence> {
    const subject = this.#subject(session);
    if (subject !== null && this.#runOf(subject) === undefined) {
      this.forget();
      const run = { subject, abort: new AbortController(), facts: pending(subject) };
      this.#run = run;
      this.#member.jobs.start('comparison', () => this.#repeatUntilDone(run, session));
    }
    return 'reached';
  }

  forget(): void {
    this.#run?.abort.abort();
    this.#run = undefined;
  }

  close(): void {
    this.forget();
  }

  /** Null if there is nothing to compare. A backups-only adoption has no primary of its own. */
  #subject({ goal }: Session): Subject | null {
    const database = this.#member.database();
    if (goal.archive === undefined || database?.kind !== 'reachable') return null;
    if (!database.writablePrimary || database.term === null) return null;
    return { pid: this.#member.pid(), term: database.term, location: storageLocation(goal.archive.storage) };
  }

  #runOf(subject: Subject): Run | undefined {
    return equalValues(subject, this.#run?.subject) ? this.#run : undefined;
  }

  /** Never rejects. */
  async #repeatUntilDone(run: Run, session: Session): Promise<void> {
    const { location } = run.subject;
    const signal = AbortSignal.any([run.abort.signal, session.signal]);
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        run.facts = {
          location,
          state: 'done',
          ...(await abortable(this.#compare(run, session, signal), signal)),
        };
        return this.#member.changed();
      } catch (failure) {
        const error = session.queue.redactor.message(asBelayError(failure).message);
        if (attempt > 1) run.facts = { location, state: 'failed', error };
      }
      await sleep(backoff(attempt, FIRST_RETRY, LONGEST_RETRY), undefined, { signal, ref: false }).catch(
        () => {},
      );
    }
  }

  /** Uses the current goal and config, whose credentials may have changed since the last attempt. */
  async #compare(run: Run, session: Session, signal: AbortSignal): Promise<LaterWrites> {
    const [goal, config] = [session.goal.archive, this.#member.config()];
    if (goal === undefined || config === null || !equalValues(this.#subject(session), run.subject))
      throw new Error('the member is no longer the primary that archives there');
    const primary = openClient(endpointOf(config), internalLogin(config));
    return compareWithStorage({ goal, config, primary, term: run.subject.term, signal }).finally(() =>
      dropClient(primary),
    );
  }
}

const pending = ({ location }: Subject): ComparisonFacts => ({ location, state: 'pending' });
