import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { Adoption } from '../../support/external/adoption.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB_7, MONGODB_8, MONGODB_DIR } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const collation = { locale: 'en_US', strength: 2 };
const maintenance = { interruption: 'Allowed' };
let stack: Stack;

afterEach(() => stack?.stop());

test("a shard's collated index holds the upgrade of the config servers", async () => {
  stack = await Stack.start();
  const counts = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
  const db = await Database.create(stack, 'events', {
    type: 'ShardedCluster',
    version: MONGODB_7,
    ...counts,
    maintenance,
  });
  await db.command({ shardCollection: 'app.users', key: { _id: 1 } });
  await db.withClient((client) =>
    client.db('app').collection('users').createIndex({ name: 1 }, { collation }),
  );
  const pids = stack.mongods();
  await db.apply({ version: MONGODB_8 });
  expect(await db.blocked('IncompatibleCollation')).toContain('ICU 75: index name_1 of app.users');
  expect(stack.mongods()).toEqual(pids);
});

test('an adoption changes nothing until its host has a build that fits', async () => {
  stack = await Stack.start({ agents: [] });
  const set = await ExternalSet.start({ version: MONGODB_7, members: [{}] });
  onTestFinished(() => set.stop());
  const client = await set.connect();
  await client
    .db('app')
    .collection('users')
    .createIndex({ name: 1 }, { collation })
    .finally(() => client.close());
  // conda-forge has no 7.0 with another ICU, so a script with that symbol runs the real server.
  const binDir = join(stack.dir, 'bin');
  const provide = (icu: number): void =>
    writeFileSync(
      join(binDir, 'mongod'),
      `#!/bin/sh\n# N6icu_${icu}\nexec ${MONGODB_DIR}/${MONGODB_7}/bin/mongod "$@"\n`,
      { mode: 0o755 },
    );
  mkdirSync(binDir);
  provide(57);
  await stack.startAgent('local', { binDir });
  const db = new Adoption(stack, set, { version: MONGODB_7, members: 1, maintenance });
  await db.storeKey();
  const config = await set.config();
  const { out, err } = await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document()));
  expect.soft(out + err).toContain('index name_1 of app.users');
  await db.apply({});
  expect(await db.blocked('IncompatibleCollation')).toContain('index name_1 of app.users');
  expect([await set.config(), stack.mongods()]).toEqual([config, []]);
  provide(75);
  await db.takenOver();
});
