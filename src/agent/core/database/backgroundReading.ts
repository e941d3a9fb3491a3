/** Readings that visit every collection, and so may outlast the request for them. */
import type { MongoClient } from 'mongodb';
import { type Clock, monotonicNow, pause } from '../../../base/clock.ts';
import { type Millis, SECOND } from '../../../base/units.ts';

const WAIT: Millis = 2 * SECOND;
/** A result is used for this many times as long as it took to read. */
const REUSE_FACTOR = 10;

interface Reading<T> {
  readonly result: Promise<T>;
  validUntil: Millis;
}

/** The returned function yields null while the reading continues. Discarding a client ends its reading. */
export function backgroundReading<T>(
  read: (client: MongoClient) => Promise<T>,
): (client: MongoClient, clock: Clock) => Promise<T | null> {
  const readings = new WeakMap<MongoClient, Reading<T>>();
  const start = (client: MongoClient, clock: Clock): Reading<T> => {
    const began = monotonicNow(clock);
    const result = read(client).finally(() => {
      reading.validUntil = monotonicNow(clock) + REUSE_FACTOR * (monotonicNow(clock) - began);
    });
    const reading = { result, validUntil: Number.POSITIVE_INFINITY };
    return reading;
  };
  return (client, clock) => {
    const known = readings.get(client);
    const reading =
      known !== undefined && monotonicNow(clock) < known.validUntil ? known : start(client, clock);
    readings.set(client, reading);
    return Promise.race([reading.result, pause(clock, WAIT).then(() => null)]);
  };
}
