/**
 * A replica set that was just initiated or resumed has no primary, and its members would wait out the election timeout
 * before electing one. One member calls the election early with `replSetStepUp`. This is an ordinary election, with dry run,
 * majority vote and catch-up. If it fails, the timeout still applies.
 */
import type { Db, Document } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { pause } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { DatabaseFacts, ReplSetConfig } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import { dropClient, endpointOf, internalLogin, openClient, refusal } from './mongo.ts';

const POLL_INTERVAL: Millis = 100;
/** The default `electionTimeoutMillis`: after it the members call an election themselves. */
const GIVE_UP_AFTER: Millis = 10 * SECOND;

export class FirstElection {
  readonly #clock: Clock;
  readonly #log: Log;
  #expected = false;
  #attempt: AbortController | null = null;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  /** The member is new or resumes. A member that restarts after a crash never calls an election. */
  expect(): void {
    this.#expected = true;
  }

  /** Call with every change of the member's facts. */
  observe(config: MemberGoalConfig, facts: DatabaseFacts | null): void {
    if (facts?.kind !== 'reachable') this.#attempt?.abort();
    else if (facts.initiated === false) this.#expected = true;
    else if (facts.primary !== null) {
      this.#expected = false;
      this.#attempt?.abort();
    } else if (this.#expected && facts.state === 'SECONDARY') {
      this.#expected = false;
      this.#attempt = new AbortController();
      void this.#run(config, this.#attempt.signal);
    }
  }

  async #run(config: MemberGoalConfig, signal: AbortSignal): Promise<void> {
    // A new set has no users, and the localhost exception does not cover replSetStepUp.
    const client = openClient(endpointOf(config), internalLogin(config));
    try {
      await this.#stepUpWhenReady(client.db('admin'), signal);
    } catch (failure) {
      this.#log.info('early election failed', { member: config.member, message: refusal(failure).message });
    } finally {
      dropClient(client);
    }
  }

  async #stepUpWhenReady(admin: Db, signal: AbortSignal): Promise<void> {
    const clock = this.#clock;
    const run = (command: Document): Promise<Document> => bounded(clock, admin.command(command));
    const deadline = clock.now() + GIVE_UP_AFTER;
    const { config } = await run({ replSetGetConfig: 1 });
    while (!signal.aborted && clock.now() < deadline) {
      const { members } = await run({ replSetGetStatus: 1 });
      if (members.some((member: StatusMember) => member.stateStr === 'PRIMARY')) return;
      if (!signal.aborted && shouldStepUp(config, members)) {
        await run({ replSetStepUp: 1 });
        return;
      }
      await pause(clock, POLL_INTERVAL);
    }
  }
}

/** An entry of `replSetGetStatus.members`. */
export interface StatusMember {
  readonly _id: number;
  readonly stateStr: string;
  readonly self?: boolean;
  readonly optime?: { readonly t: number; readonly ts: { readonly t: number; readonly i: number } };
}

/**
 * True when every voter is up, none is primary, and this member is the best candidate: highest priority, then newest oplog
 * entry, then lowest id. All members rank alike, so the vote is not split. A single voter elects itself at once.
 */
export function shouldStepUp(
  config: Pick<ReplSetConfig, 'members'>,
  members: readonly StatusMember[],
): boolean {
  const voters = config.members
    .filter((row) => row.votes > 0)
    .map((row) => ({ ...row, status: members.find((member) => member._id === row._id) }));
  const allUp = voters.every(({ status }) => /^(SECONDARY|STARTUP2|ARBITER)$/.test(status?.stateStr ?? ''));
  if (voters.length < 2 || !allUp) return false;
  const [best] = voters.sort(
    (a, b) => b.priority - a.priority || compareOptimes(b.status?.optime, a.status?.optime) || a._id - b._id,
  );
  return best?.status?.self === true && best.status.stateStr === 'SECONDARY';
}

const NO_OPTIME: NonNullable<StatusMember['optime']> = { t: -1, ts: { t: 0, i: 0 } };

const compareOptimes = (a = NO_OPTIME, b = NO_OPTIME): number =>
  a.t - b.t || a.ts.t - b.ts.t || a.ts.i - b.ts.i;
