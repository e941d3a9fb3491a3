/** Lag without the noise of an idle set. Pure; the played agent of the deterministic world judges by it too. */
import { type Millis, SECOND } from '../base/units.ts';
import type { PeerFacts } from '../protocol/facts.ts';

/**
 * On an idle set the primary writes a no-op every 10 s, and heartbeats carry it up to 2 s later. Just after an election
 * the step is longer: the last write of the old primary lies an election timeout and such a no-op back. A lag of up to
 * one such step is believed only when it is still there after this long.
 */
export const LAG_CONFIRM: Millis = 2_500;
/** A lag up to here may be that noise. */
const LAG_NOISE: Millis = 30 * SECOND;
/**
 * After a time without a primary, such as a suspension, the first write makes the whole pause appear as lag until the
 * secondaries have chosen a sync source. A jump beyond the noise is reported once it has lasted this long.
 */
const JUMP_CONFIRM: Millis = 2 * LAG_CONFIRM;
/** A lag that was not known before is doubted from here on: below it nothing depends on it. */
export const LAG_DOUBTED: Millis = 5 * SECOND;
export interface LagMemory {
  readonly shown: Millis | null;
  /** Since when a lag stands that is not shown yet. */
  readonly doubtSince: Millis | null;
}

/** The lag to report: a rise from a caught-up or unknown state only once it lasts, any other value at once. */
export function settleLag(memory: LagMemory, read: Millis | null, now: Millis): LagMemory {
  const floor = memory.shown === 0 ? 0 : memory.shown === null ? LAG_DOUBTED : Number.POSITIVE_INFINITY;
  const rises = read !== null && read > floor && read <= LAG_NOISE;
  const jumps = read !== null && read > LAG_NOISE && (memory.shown ?? 0) <= LAG_DOUBTED;
  if (!rises && !jumps) return { shown: read, doubtSince: null };
  const since = memory.doubtSince ?? now;
  if (now - since >= (jumps ? JUMP_CONFIRM : LAG_CONFIRM)) return { shown: read, doubtSince: null };
  return { shown: memory.shown, doubtSince: since };
}

/** Holds back a rise in a peer's lag until it has lasted. */
export class PeerLags {
  readonly #byId = new Map<number, LagMemory>();

  /**
   * Some lag is being held back, or is reported but small enough to be noise. The usual poll has the same period as the
   * primary's no-op, so it could read that noise every time.
   */
  get unconfirmed(): boolean {
    const mayBeNoise = (lag: Millis): boolean => lag > LAG_DOUBTED && lag <= LAG_NOISE;
    return [...this.#byId.values()].some(
      ({ shown, doubtSince }) => doubtSince !== null || mayBeNoise(shown ?? 0),
    );
  }

  /** `first`: what to do with the first reading of a peer. */
  settle<T extends { readonly peers: readonly PeerFacts[] }>(
    facts: T,
    now: Millis,
    first: 'doubt' | 'believe' = 'doubt',
  ): T {
    const peers = facts.peers.map((peer) => {
      const shown = first === 'believe' ? peer.lagMillis : null;
      const settled = settleLag(this.#byId.get(peer.id) ?? { shown, doubtSince: null }, peer.lagMillis, now);
      this.#byId.set(peer.id, settled);
      return { ...peer, lagMillis: settled.shown };
    });
    return { ...facts, peers };
  }

  clear(): void {
    this.#byId.clear();
  }
}
