/** Measures the data of external members in the background, because `listDatabases` visits every collection and index. */
import type { Db } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { type Bytes, type Millis, SECOND } from '../../../base/units.ts';
import { readDataSize } from '../../../driver/dataSize.ts';
import { pause } from '../../../system/clock.ts';

const WAIT: Millis = 2 * SECOND;
/** A result is used for this many times as long as it took to measure. */
const REUSE_FACTOR = 10;

interface Measurement {
  readonly bytes: Promise<Bytes>;
  validUntil: Millis;
}

/** By client, so a member that stops responding, whose client is discarded, ends its measurement. */
const measurements = new WeakMap<Db['client'], Measurement>();

/** The size on disk, without the oplog; null while it is being measured. */
export function dataSize(admin: Db, clock: Clock): Promise<Bytes | null> {
  const known = measurements.get(admin.client);
  const measurement = known !== undefined && clock.now() < known.validUntil ? known : measure(admin, clock);
  measurements.set(admin.client, measurement);
  return Promise.race([measurement.bytes, pause(clock, WAIT).then(() => null)]);
}

function measure(admin: Db, clock: Clock): Measurement {
  const began = clock.now();
  const bytes = readDataSize(admin).finally(() => {
    measurement.validUntil = clock.now() + REUSE_FACTOR * (clock.now() - began);
  });
  const measurement = { bytes, validUntil: Number.POSITIVE_INFINITY };
  return measurement;
}
