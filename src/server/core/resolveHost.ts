import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import type { Clock } from '../../base/clock.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { within } from '../../base/within.ts';
import type { ResolveHost } from '../../mongodb/effects/core/externalPorts.ts';

const LOOKUP_LIMIT: Millis = 2 * SECOND;
const CACHE_TIME: Millis = MINUTE;

/** All addresses of the control plane's own machine become `localhost`. */
async function addressesOf(name: string): Promise<readonly string[]> {
  const found = await lookup(name, { all: true });
  const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const isLocal = (ip: string): boolean =>
    ip.startsWith('127.') || interfaces.some(({ address }) => address === ip);
  return found.map(({ address }) => (isLocal(address) ? 'localhost' : address));
}

/** Caches each lookup, because a waiting database is placed in every reconcile and a lookup blocks a thread. */
export function hostResolver(clock: Clock): ResolveHost {
  const cache = new Map<string, Promise<readonly string[]>>();
  return (name) => {
    const cached = cache.get(name);
    if (cached !== undefined) return cached;
    const addresses = within(clock, LOOKUP_LIMIT, name, addressesOf(name)).catch(() => []);
    cache.set(name, addresses);
    setTimeout(() => cache.delete(name), CACHE_TIME).unref();
    return addresses;
  };
}
