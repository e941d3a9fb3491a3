/** Name lookups whose failure can be told from a silent server. A resolver that drops its queries outlasts most timeouts. */
import dns from 'node:dns';
import type { LookupFunction } from 'node:net';
import { promisify } from 'node:util';

/** A working resolver answers within this time. */
const SLOW_MILLIS = 1_000;

interface Running {
  readonly host: string;
  readonly callbacks: Parameters<LookupFunction>[2][];
  isSlow: boolean;
}
const running = new Map<string, Running>();

/**
 * The `lookup` option of a connection. A lookup cannot be cancelled and holds a thread of Node's pool, so a repeated
 * attempt joins the running one, and also gets its answer if the resolver is slower than one attempt may be.
 */
export const sharedLookup: LookupFunction = (host, options, callback) => {
  const key = JSON.stringify([host, options]);
  const known = running.get(key);
  if (known !== undefined) return void known.callbacks.push(callback);
  const lookup: Running = { host, callbacks: [callback], isSlow: false };
  const timer = setTimeout(() => Object.assign(lookup, { isSlow: true }), SLOW_MILLIS);
  running.set(key, lookup);
  dns.lookup(host, options, (...result) => {
    clearTimeout(timer);
    running.delete(key);
    for (const each of lookup.callbacks) each(...result);
  });
};

export const lookUpAll = (host: string): Promise<readonly dns.LookupAddress[]> =>
  promisify(sharedLookup)(host, { all: true }) as Promise<dns.LookupAddress[]>;

/** Whether a connection with `sharedLookup` still waits for the address of this host. */
export const awaitsResolver = (host: string): boolean =>
  [...running.values()].some((lookup) => lookup.host === host && lookup.isSlow);

/** Explains a connection with `sharedLookup` that has failed at the name lookup; otherwise undefined. */
export function lookupFailure(host: string, error: unknown): string | undefined {
  // The name in the error may be that of a proxy.
  const { syscall, code, hostname = host } = (error ?? {}) as NodeJS.ErrnoException & { hostname?: string };
  if (syscall === 'getaddrinfo') return `the name ${hostname} cannot be resolved (${code})`;
  return awaitsResolver(host)
    ? `the name ${host} cannot be resolved (the resolver does not answer)`
    : undefined;
}

/** Explains a timeout that DNS has caused for a connection without `sharedLookup`, by looking the name up again. */
export function probeLookup(host: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const end = (error?: unknown): void => {
      clearTimeout(timer);
      resolve(lookupFailure(host, error));
    };
    const timer = setTimeout(end, 2 * SLOW_MILLIS);
    sharedLookup(host, {}, end);
  });
}
