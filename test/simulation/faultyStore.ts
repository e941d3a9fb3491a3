/** The store of one control-plane process, with injected delays, failures and crash points. */
import { BelayError } from '../../src/base/error.ts';
import type { Millis } from '../../src/base/units.ts';
import type { Batch, Store } from '../../src/engine/store.ts';
import type { Timeline } from './timeline.ts';

/** The faults injected into one call. */
export interface StoreFaults {
  readonly millis: Millis;
  /** `before`: the call has no effect. `after`: it takes effect, and still fails. */
  readonly fails: 'no' | 'before' | 'after';
  readonly full: boolean;
}

export interface FaultyStoreOptions {
  readonly store: Store;
  readonly timeline: Timeline;
  /** The batch when it is a commit. */
  readonly faults: (write: boolean, batch: Batch | null) => StoreFaults;
  /** Passes a crash point. Returns false if the process crashed there. */
  readonly crashPoint: (what: string) => boolean;
  readonly alive: () => boolean;
  readonly stalledUntil: () => Millis;
  /** Functions that end the open watches. */
  readonly feeds: Set<() => void>;
  /** Called with every committed batch. */
  readonly committed: (batch: Batch) => void;
}

const WRITES = new Set([
  'commit',
  'create',
  'update',
  'putSealed',
  'deleteSealed',
  'recordEvents',
  'initSetting',
]);
/** The writes that have a crash point before and after them. */
const CRASH_POINTS = new Set(['commit', 'update', 'putSealed', 'deleteSealed']);
const never = (): Promise<never> => new Promise<never>(() => {});

/** The calls of a crashed process have no effect and never return. */
export function faultyStore(options: FaultyStoreOptions): Store {
  const { store, timeline, faults, crashPoint, alive, committed } = options;
  const call = async (
    name: string,
    method: (...args: unknown[]) => unknown,
    args: unknown[],
  ): Promise<unknown> => {
    if (!alive()) return never();
    const hasCrashPoint = CRASH_POINTS.has(name);
    if (hasCrashPoint && !crashPoint(`before ${name}`)) return never();
    const write = WRITES.has(name);
    const { millis, fails, full } = faults(write, name === 'commit' ? (args[0] as Batch) : null);
    if (millis > 0) await wait(timeline, millis);
    const stalled = options.stalledUntil() - timeline.now;
    if (stalled > 0) await wait(timeline, stalled);
    if (!alive()) return never();
    if (full && write) throw new BelayError('StoreFull', 'no space left for the store', { retry: 'later' });
    if (fails === 'before') throw unavailable();
    // Leases use the store's clock, as in PostgreSQL, because the clocks of control planes may differ.
    if (name === 'heartbeat') args[1] = timeline.now;
    const result = await method(...args);
    if (name === 'commit') committed(args[0] as Batch);
    if (hasCrashPoint && !crashPoint(`after ${name}`)) return never();
    if (fails === 'after') throw unavailable();
    return result;
  };
  const wrappers = new Map<string | symbol, unknown>();
  return new Proxy(store, {
    get: (target, name) => {
      if (wrappers.has(name)) return wrappers.get(name);
      const value = Reflect.get(target, name, target) as unknown;
      if (typeof value !== 'function') return value;
      const method = value.bind(target) as (...args: unknown[]) => unknown;
      const wrapper =
        name === 'watch'
          ? (query: WatchQuery) => watch(store, query, options.feeds)
          : (...args: unknown[]) => call(String(name), method, args);
      wrappers.set(name, wrapper);
      return wrapper;
    },
  });
}

type WatchQuery = Parameters<Store['watch']>[0];

function watch(store: Store, query: WatchQuery, feeds: Set<() => void>): ReturnType<Store['watch']> {
  const broken = new AbortController();
  const end = (): void => {
    feeds.delete(end);
    broken.abort();
  };
  feeds.add(end);
  query.signal.addEventListener('abort', end);
  return store.watch({ ...query, signal: broken.signal });
}

function wait(timeline: Timeline, millis: Millis): Promise<void> {
  return new Promise((resolve) =>
    timeline.after(millis, () => {
      timeline.hasPromises = true;
      resolve();
    }),
  );
}

const unavailable = (): BelayError =>
  new BelayError('StoreUnavailable', 'the store does not answer', { retry: 'later' });
