// @module-tag migration
// @module-tag restore
/** Today's code finishes the copies that Belay 0.5.0 began, from the records that it left in the database. */
import type * as Driver from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import {
  type CopyRecord,
  type CopyTarget,
  restoreCollections,
} from '../../../src/agent/features/snapshotRestore/collections/job.ts';
import type { RecoveryContext } from '../../../src/agent/jobs/context.ts';
import { GIB } from '../../../src/base/units.ts';
import type { runMigration } from '../../../src/migration/run.ts';
import type { CollectionJob } from '../../../src/protocol/recovery.ts';
import { recordData } from '../../../src/selftest/state.ts';
import { Pair } from '../../support/migration/engine.ts';
import { ROOT, Source } from '../../support/migration/source.ts';
import { releasedModule } from '../../support/release.ts';
import { stateUnder } from '../../support/tenants.ts';

let from: Source;
let to: Source;
let pair: Pair;

/** The release needs a client of its own driver, because it tests the classes of errors and values. */
async function releasedClient(servers: Source): Promise<Driver.MongoClient> {
  const { MongoClient } = await releasedModule<typeof Driver>('0.5.0', 'node_modules/mongodb');
  const client = new MongoClient(servers.uri(ROOT), { tlsCAFile: servers.caFile });
  onTestFinished(() => client.close());
  return client;
}

async function fill(db: Driver.Db): Promise<void> {
  await db.collection('items').insertMany([{ sku: 'rope' }, { sku: 'chalk' }]);
  await db.collection('items').createIndex({ sku: 1 }, { unique: true });
  await db.collection('items').createIndex({ soldAt: 1 }, { expireAfterSeconds: 3600 });
  await db.createCollection('series', { timeseries: { timeField: 'at' } });
  await db.collection('series').insertOne({ at: new Date(1e12), n: 1 });
  await db.createCollection('skus', { viewOn: 'items', pipeline: [{ $project: { sku: 1 } }] });
}

beforeAll(async () => {
  [from, to] = await Promise.all([Source.start(), Source.start()]);
  pair = await Pair.connect(from, to);
});
afterAll(async () => {
  await pair?.stopRuns();
  await Promise.all([from?.stop(), to?.stop()]);
});

test('a migration continues from its checkpoint, without a new copy', async () => {
  await fill(pair.source.db('shop'));
  const released = await releasedModule<{ runMigration: typeof runMigration }>(
    '0.5.0',
    'src/migration/run.ts',
  );
  const stop = new AbortController();
  await expect(
    released.runMigration({
      id: 'released',
      runner: 'test',
      source: await releasedClient(from),
      target: await releasedClient(to),
      databases: { include: ['shop'] },
      goal: () => ({ phase: 'follow' }),
      report: ({ caughtUp }) => void (caughtUp && stop.abort(new Error('upgraded'))),
      signal: stop.signal,
    }),
  ).rejects.toThrow('upgraded');
  const copied = (): Promise<unknown> =>
    pair.target
      .db('shop')
      .listCollections({ name: 'items' })
      .map(({ info }: Driver.Document) => info.uuid)
      .toArray();
  const before = await copied();

  await pair.source.db('shop').collection('items').insertOne({ sku: 'helmet' });
  await pair.migration('shop')({ phase: 'follow' }, { id: 'released' }).cutOver();
  await pair.expectEqual('shop');
  expect(await copied()).toEqual(before);
});

test('a restore of collections continues from its journal, without the backup', async () => {
  await fill(pair.source.db('tenant'));
  const released = await releasedModule<{ restoreCollections: typeof restoreCollections }>(
    '0.5.0',
    'src/agent/features/snapshotRestore/collections/job.ts',
  );
  const job = {
    kind: 'collections',
    from: ['tenant.*'],
    to: 'old.*',
    source: {},
  } as unknown as CollectionJob;
  let record: CopyRecord = { temporary: 'old.belay.restoring.0123456789abcdef' };
  const targetOf = (client: Driver.MongoClient): CopyTarget => ({
    live: (_, work) => work(client),
    record: () => record,
    save: (saved) => {
      record = JSON.parse(JSON.stringify(saved));
    },
  });
  const contextUntil = (progress?: string): RecoveryContext => {
    const stop = new AbortController();
    return {
      directory: `${from.dir}/job`,
      options: {},
      memory: () => GIB,
      measures: new Set(),
      signal: stop.signal,
      warn: (_message) => {},
      progress: (_stage, _done, _total, message) => {
        if (progress !== undefined && message === progress) stop.abort();
        stop.signal.throwIfAborted();
      },
    } as RecoveryContext;
  };
  const client = await releasedClient(from);
  const namesIn = (db: string): Promise<string[]> =>
    client
      .db(db)
      .listCollections()
      .map(({ name }) => name)
      .toArray();
  await expect(
    released.restoreCollections(
      contextUntil('renaming the copies (2 of 3)'),
      job,
      targetOf(client),
      (_, __, ___, work) => work({ client, last: { ts: 0n, term: 0n }, namesIn }),
    ),
  ).rejects.toThrow('aborted');

  const noBackup = (): Promise<never> => Promise.reject(new Error('the backup was read again'));
  expect(await restoreCollections(contextUntil(), job, targetOf(pair.source), noBackup)).toContain(
    'restored 2 collections',
  );
  const state = await recordData(pair.source);
  expect(stateUnder(state, 'old.')).toEqual(stateUnder(state, 'tenant.'));
  expect((await namesIn('old')).filter((name) => name.includes('belay.restoring'))).toEqual([]);
});
