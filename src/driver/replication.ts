/** Reads the state that affects elections or write acknowledgement and that `replSetGetConfig` does not show. */

import type { Document } from 'mongodb';
import { isWaiting } from '../base/clock.ts';
import { type Millis, SECOND } from '../base/units.ts';
import type { ReplicationFacts, ReplSetConfig } from '../protocol/facts.ts';
import { type Ask, ignoreRefusal } from './command.ts';

/** Half the interval between observations of an idle replica set, so that each of them polls. */
const POLL_INTERVAL: Millis = 5 * SECOND;
const LOG_IDS = { freezing: 21819, unfreezing: 21818, steppedDown: 21580 } as const;
/** The log omits the period of a step-down. This is the default of `rs.stepDown()`, and the value that Belay uses. */
const STEP_DOWN_PERIOD: Millis = 60 * SECOND;
/** Without its largest sections, and those that take locks. */
const SERVER_STATUS = { serverStatus: 1, wiredTiger: 0, tcmalloc: 0, locks: 0, repl: 0, transactions: 0 };

interface Input {
  /** The reply to `replSetGetStatus`. */
  readonly status: Document;
  readonly config: ReplSetConfig | null;
  /** A shard would have to ask the config servers for the default write concern. */
  readonly isShard: boolean;
  readonly now: Millis;
}

/** Follows one mongod process. A value that the server refuses to report keeps its last state. */
export class ReplicationMonitor {
  #dueAt: Millis = 0;
  #defaultWriteConcern: string | number | undefined;
  #defaultConcerns: ReplicationFacts['defaultConcerns'];
  #fsyncLocked = false;
  #frozenUntil: Millis = 0;
  /** Successful `replSetFreeze` and `replSetStepDown` commands; null before the first poll. */
  #freezeCommands: number | null = null;

  /** The next `read` queries the server, however recent the last poll is. */
  invalidate(): void {
    this.#dueAt = 0;
  }

  async read(ask: Ask, { status, config, isShard, now }: Input): Promise<ReplicationFacts> {
    const isPrimary = status['myState'] === 1;
    if ((isPrimary || status['myState'] === 2) && !isWaiting(this.#dueAt, now, POLL_INTERVAL)) {
      this.#dueAt = now + POLL_INTERVAL;
      await this.#readFsyncLock(ask).catch(ignoreRefusal);
      if (isPrimary) this.#frozenUntil = 0;
      else await this.#readFreeze(ask, now).catch(ignoreRefusal);
      if (!isShard) await this.#readWriteConcern(ask).catch(ignoreRefusal);
    }
    const newlyAdded = await readNewlyAdded(ask, status, config).catch(ignoreRefusal);
    const source = (status['members'] as readonly Document[] | undefined)?.find(
      (member) => member['name'] === status['syncSourceHost'] && member['state'] !== 1,
    );
    return {
      ...(this.#defaultWriteConcern === undefined ? {} : { defaultWriteConcern: this.#defaultWriteConcern }),
      ...(this.#defaultConcerns === undefined ? {} : { defaultConcerns: this.#defaultConcerns }),
      ...(this.#fsyncLocked ? { fsyncLocked: true } : {}),
      ...(!isPrimary && now < this.#frozenUntil ? { frozen: true } : {}),
      ...(newlyAdded === undefined ? {} : { newlyAdded }),
      ...(source === undefined ? {} : { syncSource: String(source['name']) }),
    };
  }

  async #readFsyncLock(ask: Ask): Promise<void> {
    // The filter matches no operation; only the flag is needed.
    this.#fsyncLocked =
      (await ask('admin', { currentOp: 1, opid: null, active: null }))['fsyncLock'] === true;
  }

  async #readWriteConcern(ask: Ask): Promise<void> {
    const reply = await ask('admin', { getDefaultRWConcern: 1 });
    const explicit = ['defaultReadConcern', 'defaultWriteConcern'].filter(
      (key) => reply[`${key}Source`] === 'global',
    );
    this.#defaultConcerns =
      explicit.length === 0 ? undefined : Object.fromEntries(explicit.map((key) => [key, reply[key]]));
    const w: unknown = reply['defaultWriteConcern']?.w;
    if (reply['defaultWriteConcernSource'] !== 'global') this.#defaultWriteConcern = undefined;
    else if (typeof w === 'string' || typeof w === 'number') this.#defaultWriteConcern = w;
    // An inline tag set has no definition in the configuration, so it is treated as unsatisfiable.
    else this.#defaultWriteConcern = JSON.stringify(w);
  }

  /** No command reports a freeze. The log does, and it is read only when the command counters have changed. */
  async #readFreeze(ask: Ask, now: Millis): Promise<void> {
    const commands: Document = (await ask('admin', SERVER_STATUS))['metrics']?.commands ?? {};
    const succeeded = (name: string): number =>
      Number(commands[name]?.total ?? 0) - Number(commands[name]?.failed ?? 0);
    const count = succeeded('replSetFreeze') + succeeded('replSetStepDown');
    const previous = this.#freezeCommands;
    if (count !== (previous ?? 0)) {
      const { log = [] } = await ask('admin', { getLog: 'global' });
      // getLog keeps only 1,024 entries, so a busy server may already have dropped this one.
      const isRecent = previous !== null && count > previous;
      this.#frozenUntil = freezeEnd(log) ?? (isRecent ? now + STEP_DOWN_PERIOD : 0);
    }
    this.#freezeCommands = count;
  }
}

/** When the last freeze or step-down period in the log ends; null if the log has none. */
function freezeEnd(log: readonly string[]): Millis | null {
  let end: Millis | null = null;
  for (const line of log) {
    // getLog truncates long entries, so they are not always valid JSON.
    const [, time = '', id] = /^\{"t":\{"\$date":"([^"]+)"\}[^{]*?"id":(\d+)/.exec(line) ?? [];
    if (Number(id) === LOG_IDS.unfreezing) end = 0;
    if (Number(id) === LOG_IDS.steppedDown) end = Date.parse(time) + STEP_DOWN_PERIOD;
    if (Number(id) === LOG_IDS.freezing) {
      const seconds = Number(/"freezeSecs":(\d+)/.exec(line)?.[1] ?? 0);
      // A second freeze never shortens the first.
      end = Math.max(end ?? 0, Date.parse(time) + seconds * SECOND);
    }
  }
  return end;
}

/** Only the stored configuration has the `newlyAdded` field. It is read when some votes do not count. */
async function readNewlyAdded(
  ask: Ask,
  status: Document,
  config: ReplSetConfig | null,
): Promise<readonly string[] | undefined> {
  const voters = config?.members.filter((member) => member.votes === 1).length ?? 0;
  if ((status['votingMembersCount'] ?? voters) >= voters) return undefined;
  const reply = await ask('local', { find: 'system.replset', limit: 1 });
  const members: readonly Document[] = reply['cursor']?.firstBatch?.[0]?.members ?? [];
  return members.filter((member) => member['newlyAdded'] === true).map((member) => String(member['host']));
}
