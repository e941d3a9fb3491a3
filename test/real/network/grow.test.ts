/** A database of `belay up` grows from localhost to three hosts, under an application that keeps its first connection string. */

import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { expectRestorableNow } from '../../support/application.ts';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB_DIR } from '../../support/mongodb.ts';
import { CONTROL, createNetwork, isolated, onHost } from '../../support/namespaces.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { insert, ONE_MEMBER, restore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { lineOf, Stack, terminate } from '../../support/stack.ts';

const PUBLIC_URL = `https://${CONTROL}:7718`;

let stack: Stack;
let db: Database;
let old: Database;

async function restartUp(...flags: readonly string[]): Promise<void> {
  const { url, process } = stack.server;
  await terminate(process);
  const listen = new URL(url).host;
  const child = stack.spawn([
    'up',
    '--data',
    stack.dir,
    '--listen',
    listen,
    '--bin-dir',
    MONGODB_DIR,
    ...flags,
  ]);
  await lineOf(child, PUBLIC_URL);
  stack.server = { ...stack.server, process: child, agentUrl: PUBLIC_URL };
}

/** At first, the backup directory is only on the first machine. */
async function startHosts({ seeBackups }: { readonly seeBackups: boolean }): Promise<void> {
  const hide = [
    'unshare',
    '--mount',
    'sh',
    '-c',
    'mount -n -t tmpfs tmpfs "$0" && exec "$@"',
    `${stack.dir}/backups`,
  ];
  for (const host of ['db2', 'db3']) {
    await killChild(stack.agents.get(host));
    await stack.startAgent(host, { address: host, prefix: [...onHost(host), ...(seeBackups ? [] : hide)] });
  }
}

isolated(
  'belay up grows to three hosts',
  import.meta.filename,
  () => {
    beforeAll(async () => {
      createNetwork({ hosts: ['db2', 'db3'] });
      stack = await Stack.up(['--bin-dir', MONGODB_DIR], await resticEnvironment());
      await applyPassword(stack);
      const storage = { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION };
      await stack.apply(documentOf('BackupStorage', 'disk', storage));
      const spec = { ...ONE_MEMBER, maintenance: { interruption: 'Allowed' }, ...windowPolicy() };
      db = await Database.create(stack, 'shop', { ...spec, security: { tls: { mode: 'requireTLS' } } });
      old = await Database.create(stack, 'old', spec);
      const backup = await nextBackup(old);
      await new Backups(old).finished(backup);
      await insert(old, 'shop.orders', [7]);
      await restore(old, 'rewind', { backup });
    });
    afterAll(() => stack?.stop());

    test('the application and the archive continue, and an earlier time restores', {
      timeout: 600_000,
    }, async () => {
      await expectRestorableNow(() => db.status());
      await insert(db, 'shop.orders', [1]);
      await nextSecond();
      const before = new Date().toISOString().replace(/\.\d+/, '');
      await nextSecond();
      await insert(db, 'shop.orders', [2]);
      const { connectionString, caPem } = await db.login('shop-app');
      const [{ port } = {}] = await db.members();
      const first = `${connectionString.split('@')[0]}@127.0.0.1:${port}/?authSource=admin&tls=true`;
      const connect = (): Promise<MongoClient> => MongoClient.connect(first, { ca: caPem });
      const writer = await MajorityWriter.start(await connect(), 100);

      const pids = stack.mongods();
      await restartUp('--public-url', PUBLIC_URL);
      // The next start remembers the URL.
      await restartUp();
      await startHosts({ seeBackups: false });
      expect(stack.mongods()).toEqual(pids);

      const plan = await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document({ members: 3 })));
      expect(plan.out).toContain(`rename the members from localhost to ${CONTROL}`);
      await db.change({ members: 3 });
      const { members } = await db.replicaSetConfig();
      expect(members.map(({ host }) => host.split(':')[0]).sort()).toEqual([CONTROL, 'db2', 'db3']);
      expect((await db.journal()).filter(({ step }) => step === 'reload')).toHaveLength(1);

      // A new client finds the primary on another host through the first address.
      await stack.run('switchover', 'shop', 'shop-1');
      await writer.use(await connect());
      await writer.proceeds();
      const report = await writer.stop();
      console.log(`longest pause of writes: ${report.longestGapMillis} ms`);
      expect(report).toMatchObject({ lost: 0 });
      expect.soft(report.longestGapMillis).toBeLessThan(10 * SECOND);

      await expectRestorableNow(() => db.status());
      expect(await db.status()).toMatchObject({ backup: { restorable: [{}] } });
      await startHosts({ seeBackups: true });
      await stack.untilPhase('disk', 'Ready', 'default', 'backupstorages');
      await stack.run('restore', 'create', 'shop', '--time', before, '--yes');
      const ids = await db.withClient((client) => client.db('shop').collection('orders').distinct('_id'));
      expect(ids).toEqual([1]);
    });

    test('a restore from before the change of address can be undone', async () => {
      await old.change({ listenOn: 'HostAddress' });
      await restore(old, 'forward', { undo: 'rewind' });
      const { members } = await old.replicaSetConfig();
      expect(members.map(({ host }) => host.split(':')[0])).toEqual([CONTROL]);
      expect(
        await old.withClient((client) => client.db('shop').collection('orders').distinct('_id')),
      ).toEqual([7]);
    });
  },
  resticEnvironment,
);
