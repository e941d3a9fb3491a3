// @module-tag downloads
// @module-tag nightly
// @module-tag real-periods
/**
 * The arm64 package's control plane, agent and command line under qemu-user, beside an x86-64 agent. The emulated agent starts the machine's own
 * x86-64 mongod, because the tests have no source of one for arm64.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { armRestic, installArmPackage } from '../../support/arm64.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { run } from '../../support/kubernetes/tools.ts';
import { resticBuild } from '../../support/restic.ts';
import { applyPassword, ENCRYPTION, SNAPSHOT } from '../../support/snapshots.ts';
import { BELAY, LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 2 * LONG, hookTimeout: 4 * LONG });

describe.runIf(process.arch === 'x64')('a replica set on an arm64 and an x86-64 host', () => {
  const cwd = fs.mkdtempSync(path.join(os.tmpdir(), 'belay-arm64-'));
  let stack: Stack;
  let orders: Database;
  /** The executables in the mirror, by host. */
  let restic: Readonly<Record<string, string>>;
  let version: string;

  beforeAll(async () => {
    const own = await resticBuild();
    version = own.version;
    restic = { arm: await armRestic(version), intel: own.executable };
    const pack = `bzip2 -1 <"$0" >restic_${version}_linux_arm64.bz2; bzip2 -1 <"$1" >restic_${version}_linux_amd64.bz2`;
    const mirror = path.join(cwd, 'mirror');
    fs.mkdirSync(mirror);
    await run('sh', ['-ec', `${pack}; sha256sum *.bz2 >SHA256SUMS`, ...Object.values(restic)], {
      cwd: mirror,
    });
    const executable = await installArmPackage(cwd);
    const env = { BELAY_INSTALL_SOURCES: 'mirror', BELAY_INSTALL_MIRROR: mirror };
    stack = await Stack.start({ executable, env, agents: [] });
    for (const [index, name] of ['arm', 'intel'].entries()) {
      const prefix = ['env', `BELAY_RESTIC_DIR=${cwd}/${name}`];
      stack.executable = name === 'arm' ? executable : BELAY;
      await stack.startAgent(name, { address: '127.0.0.1', portsFrom: 4 * index, prefix });
    }
    stack.executable = executable;
  });
  afterAll(async () => {
    await stack?.stop();
    if (!process.env['BELAY_KEEP']) fs.rmSync(cwd, { recursive: true, force: true });
  });

  test('is created with TLS and a user', async () => {
    const processors = await stack.run('get', 'hosts', '-o', 'jsonpath={.items[*].status.architecture}');
    expect(processors.trim()).toBe('aarch64 x86_64');
    orders = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3 });
    const hosts = new Set((await orders.members()).map(({ hostName }) => hostName));
    expect(hosts).toEqual(new Set(['arm', 'intel']));
  });

  test('restores a snapshot on both hosts, each with its own restic from one mirror', async () => {
    await applyPassword(stack);
    const storage = { type: 'Filesystem', path: path.join(stack.dir, 'backups'), ...ENCRYPTION };
    await stack.apply(documentOf('BackupStorage', 'disk', storage));
    const schedules = [{ name: 'rare', cron: '0 0 29 2 *', ...SNAPSHOT }];
    await orders.change({ backup: { storage: 'disk', schedules } });
    const insert = (): Promise<unknown> =>
      orders.withClient((client) => client.db('shop').collection('orders').insertOne({}));
    await insert();
    await new Backups(orders).take('first', SNAPSHOT);
    await insert();
    await stack.run('restore', 'create', 'orders', '--backup', 'first', '--yes');
    await orders.ready();
    expect(await orders.withClient((client) => client.db('shop').collection('orders').countDocuments())).toBe(
      1,
    );
    for (const [host, file] of Object.entries(restic))
      await run('cmp', [file, `${cwd}/${host}/${version}/bin/restic`]);
  });
});
