/** The end of every recovery in the manual: the application writes again, and that write can be restored. */
import type { MongoClient } from 'mongodb';
import { expect } from 'vitest';
import { SECOND } from '../../src/base/units.ts';
import type { MongoDBStatus } from '../../src/model/index.ts';
import { LONG } from './stack.ts';

const POLL = { timeout: LONG, interval: SECOND };

type Status = () => Promise<unknown>;

/** Waits until the present moment can be restored, from the saved oplog or from a backup that was taken since. */
export async function expectRestorableNow(status: Status): Promise<void> {
  const now = Date.now();
  const reach = async (): Promise<number> => {
    const { backup } = (await status()) as MongoDBStatus;
    return Date.parse(backup?.restorable.at(-1)?.to ?? '') || 0;
  };
  await expect.poll(reach, { ...POLL, message: 'a new restorable time' }).toBeGreaterThan(now);
}

/** `client` should have been connected since before the fault. Returns the id of its write in `live.recoveries`. */
export async function expectWrite(client: MongoClient): Promise<unknown> {
  const recoveries = client.db('live').collection('recoveries', { writeConcern: { w: 'majority' } });
  let id: unknown;
  const write = async (): Promise<void> => {
    id = (await recoveries.insertOne({})).insertedId;
  };
  await expect.poll(write, { ...POLL, message: 'a write of the application' }).toBeUndefined();
  return id;
}

export async function expectWorkingAgain(client: MongoClient, status: Status): Promise<void> {
  await expectWrite(client);
  await expectRestorableNow(status);
}

/** The number of writes that these checks have left in the database. */
export const countWrites = (client: MongoClient): Promise<number> =>
  client.db('live').collection('recoveries').countDocuments();
