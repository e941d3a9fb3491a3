// @module-tag real-periods
/** Takes over two data members and an arbiter. The tests build on each other. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { MajorityWriter } from '../../../src/selftest/writer.ts';
import { adopt } from '../../support/external/adopt.ts';
import { Adoption, onEachHost, startSite } from '../../support/external/adoption.ts';
import { APP, ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB, MONGODB_6 } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import type { Stack } from '../../support/stack.ts';

/** Has the name of one of Belay's system users. */
const BACKUP = { user: 'backup', pwd: 'backup-secret-4', roles: ['backup'] };

let stack: Stack;
let set: ExternalSet;
let orders: Adoption;
let writer: MajorityWriter;
/** The output of `belay adopt`. */
let file: string;

isolated('a running replica set with an arbiter is adopted', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    const members = onEachHost({ _id: 7, priority: 2 }, { _id: 1 }, { _id: 40, arbiterOnly: true });
    [stack, set] = await Promise.all([
      startSite(),
      ExternalSet.start({ setName: 'Shop_Prod.1', members, users: [BACKUP] }),
    ]);
    await set.command({ createRole: 'explainRole', privileges: [], roles: ['read'] });
    orders = new Adoption(stack, set, { version: MONGODB });
    writer = await set.writer();
  });
  afterAll(() => Promise.all([writer?.close(), stack?.stop(), set?.stop()]));

  const plan = async (fields = {}): Promise<string> => {
    const { out, err } = await stack.belay(['plan', '-f', '-'], JSON.stringify(orders.document(fields)));
    return out + err;
  };

  test('the plan refuses a wrong key, version or size', async () => {
    await orders.storeKey('anotherKey');
    expect(await plan()).toContain(`${set.member(0).host} rejects the key in Secret orders-old-key`);
    await orders.storeKey();
    const refusals = await plan({ version: MONGODB_6, storage: { size: '1Ki' } });
    expect(refusals).toContain(`runs ${MONGODB}, but spec.version is ${MONGODB_6}`);
    expect(refusals).toContain('of data, but spec.storage.size is');
  });

  test('the plan shows the write concern, the arbiter and one election, and changes nothing', async () => {
    const before = await set.config();
    const { out: document } = await adopt(stack, set.uri(null), 'orders', '--keyfile', set.keyFile);
    file = path.join(stack.dir, 'orders.yaml');
    expect(document).toMatch(/minOplogWindow: \d+[sm]/);
    writeFileSync(file, document.replace(/minOplogWindow: .*/, 'minOplogWindow: 5s'));
    const { code, out: text } = await stack.belay(['plan', '-f', file]);
    expect(code).toBe(10);
    expect(text).toContain('set the default write concern to w: 1');
    expect(text).toContain(`remove the arbiter ${set.member(2).host}`);
    expect(text.match(/step down/g)).toHaveLength(1);
    expect(await set.config()).toEqual(before);
  });

  test('the votes move with one election, and existing users and roles stay', async () => {
    const [term, accounts] = [await orders.term(), await orders.accounts()];
    await stack.run('apply', '-f', file);
    await orders.takenOver();
    expect(await orders.term()).toBe(term + 1);
    expect(
      (await orders.entries()).map(({ host, votes, hidden }) => [host === set.member(0).host, votes, hidden]),
    ).toEqual([
      [false, 1, false],
      [false, 1, false],
      [false, 1, false],
      [true, 0, true],
    ]);
    expect(await orders.accounts()).toEqual(expect.arrayContaining([...accounts]));
    expect(await set.command({ getDefaultRWConcern: 1 })).toMatchObject({ defaultWriteConcern: { w: 1 } });
    await orders.withClient((client) => client.db('admin').command({ ping: 1 }), 'backup');
  });

  test('nothing can shut out the old members before the adoption ends', async () => {
    for (const command of [
      ['rotate', 'keyfile', 'orders'],
      ['suspend', 'orders'],
      ['delete', 'mongodb', 'orders', '--keep-volumes'],
    ])
      expect((await stack.belay(command)).err).toContain('the adoption has not ended');
  });

  test('an application restarts with its old connection string, and finish lists it', async () => {
    const client = new MongoClient(set.uri(APP), { appName: 'checkout' });
    await client
      .db('shop')
      .collection('orders')
      .insertOne({})
      .finally(() => client.close());
    // The list is refreshed with the status.
    const { spec } = (await stack.object('mongodb', 'orders')) ?? {};
    await orders.apply({ ...(spec as object), timing: { convergedInterval: '5s' } });
    await stack.until(
      async () => (await orders.progress())?.clients?.some((c) => c.application === 'checkout') === true,
      'the client in the status',
    );
    const { code, err } = await stack.belay(['adopt', 'finish', 'orders']);
    expect([code, err]).toEqual([2, expect.stringMatching(/192\.0\.2\.1 +checkout/)]);
  });

  test("the application stays listed after it has left the seed's recent log", async () => {
    const [seed] = (await orders.progress())?.externalMembers ?? [];
    const auth = { username: '__system', password: set.key.replace(/\s/g, '') };
    const connect = (appName: string) => {
      const client = new MongoClient(`mongodb://${seed}/?authSource=local`, {
        auth,
        appName,
        directConnection: true,
      });
      onTestFinished(() => client.close());
      return client.db('admin');
    };
    const admin = connect('noise');
    for (let line = 0; line < 1100; line++) await admin.command({ setParameter: 1, logLevel: 0 });
    expect(String((await admin.command({ getLog: 'global' }))['log'])).not.toContain('checkout');
    await connect('billing').command({ ping: 1 });
    const listed = async () => (await orders.progress())?.clients?.map((one) => one.application) ?? [];
    await stack.until(async () => (await listed()).includes('billing'), 'a refreshed list');
    expect(await listed()).toContain('checkout');
  });

  test('finish removes the seed and the old key, stops no old member, and loses no write', async () => {
    await stack.run('adopt', 'finish', 'orders', '--yes');
    await orders.ready();
    expect((await orders.replicaSetConfig()).members).toHaveLength(3);
    const { host, port } = await orders.member({ state: 'PRIMARY' });
    const auth = { username: '__system', password: set.key.replace(/\s/g, '') };
    const client = new MongoClient(`mongodb://${host}:${port}/?authSource=local`, { auth });
    await expect(client.connect().finally(() => client.close())).rejects.toThrow('Authentication failed');
    expect(set.members.map((member) => set.isRunning(member))).toEqual([true, true, true]);
    await writer.proceeds();
    expect(await writer.stop()).toMatchObject({ lost: 0 });
    expect((await stack.belay(['adopt', 'abort', 'orders'])).err).toContain('already been finished');
  });
});
