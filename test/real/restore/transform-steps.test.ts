// @builds 7.0 8.3
/** The steps of a transform on a temporary mongod. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { applyTransform, transformedDigest } from '../../../src/agent/features/snapshotRestore/transform.ts';
import { withMongod } from '../../../src/agent/jobs/scratchMongod.ts';
import { GIB } from '../../../src/base/units.ts';
import type { TransformStep } from '../../../src/model/kinds/transform.ts';
import { MONGODB, MONGODB_DIR } from '../../support/mongodb.ts';

const EMAIL = 'ann@real.example';
const collection = 'shop.customers';
const FAILURES: readonly (readonly [TransformStep, string])[] = [
  [{ collection: 'shop.costumers', drop: true }, 'the collection does not exist'],
  [{ collection: 'shop.gold', drop: true }, 'it is a view'],
  [{ collection, update: { $sett: { a: 1 } } }, 'Unknown modifier: $sett'],
  [{ collection, filter: { at: { $date: 'yesterday' } }, delete: true }, 'an invalid $date'],
  [{ collection, update: { $set: { email: EMAIL } } }, 'the same email'],
  [{ collection, update: [{ $set: { n: { $toInt: '$email' } } }] }, 'refused a document'],
];

test('an error quotes no value, a validator stops no step, and a bucket keeps nothing of a deleted measurement', async () => {
  const directory = mkdtempSync(`${tmpdir()}/belay-transform-`);
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  mkdirSync(`${directory}/data`);
  const warnings: string[] = [];
  const context = {
    directory,
    mongod: `${MONGODB_DIR}/${MONGODB}/bin/mongod`,
    version: MONGODB,
    environment: {},
    options: {},
    memory: () => GIB,
    signal: AbortSignal.timeout(300_000),
    measures: new Set<() => number>(),
    progress: () => {},
    warn: (message: string) => void warnings.push(message),
  };
  await withMongod(context, {}, async (client) => {
    const db = client.db('shop');
    await db.createCollection('customers', { validator: { email: { $regex: '@' } } });
    await db.collection('customers').createIndex({ email: 1 }, { unique: true });
    await db.collection('customers').insertMany([{ email: EMAIL }, { email: 'bo@b' }]);
    await db.createCollection('gold', { viewOn: 'customers', pipeline: [] });
    await db.createCollection('visits', { timeseries: { timeField: 'at' } });
    await db.collection('visits').insertMany([EMAIL, 'bo@b'].map((email) => ({ at: new Date(0), email })));
    for (const [step, reason] of FAILURES) {
      const failure = await applyTransform(context, client, [step]).catch((error: unknown) => error);
      expect(failure).toMatchObject({ restoreCause: { code: 'TransformFailed' } });
      expect(String(failure)).toContain(reason);
      expect(String(failure)).not.toContain(EMAIL);
    }

    const erase = [{ collection: 'shop.visits', filter: { email: EMAIL }, delete: true }] as const;
    const mask = { collection, filter: { email: EMAIL }, update: { $set: { email: null } } };
    const before = await transformedDigest(context, client, erase);
    const totals = await applyTransform(context, client, [...erase, mask, mask]);
    expect(totals).toEqual({ updated: 1, deleted: 1, dropped: 0 });
    expect(warnings).toEqual(['step 3 of the transform, on shop.customers, changed no document']);
    expect(await transformedDigest(context, client, erase)).not.toBe(before);
    expect(JSON.stringify(await db.collection('system.buckets.visits').find().toArray())).not.toContain(
      EMAIL,
    );
  });
});
