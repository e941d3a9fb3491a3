/** A discovery must answer within seconds. The measurement of a large catalog continues, and a later discovery gets its result. */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bytes, HOUR, type Millis, SECOND } from '../../../base/units.ts';
import type { Access, Credentials } from '../../../driver/connectionString.ts';
import { readDataSize } from '../../../driver/dataSize.ts';
import { closeMember, openMember } from './access.ts';

const WAIT: Millis = 5 * SECOND;
const RESULT_KEPT: Millis = HOUR;
const NO_TIMEOUT: Millis = 0;

/** The measurements that outlasted their discovery, by member and login. */
const slow = new Map<string, Promise<Bytes | null>>();

/** Null if the measurement has failed or is still running. */
export async function sizeOf(access: Access, host: string, login: Credentials | null): Promise<Bytes | null> {
  const key = hash('sha256', JSON.stringify([host, login]));
  const late = sleep(WAIT, null, { ref: false });
  const known = slow.get(key);
  if (known !== undefined) return Promise.race([known, late]);
  const client = openMember(access, host, login, NO_TIMEOUT);
  const measuring = readDataSize(client.db('admin'))
    .catch(() => null)
    .finally(() => closeMember(client));
  const size = await Promise.race([measuring, late]);
  if (size !== null) return size;
  slow.set(key, measuring);
  void measuring.then((result) =>
    setTimeout(() => slow.delete(key), result === null ? 0 : RESULT_KEPT).unref(),
  );
  return null;
}
