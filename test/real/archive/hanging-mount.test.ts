/** A FUSE mount stops answering, like one of a dead NFS server. Only this test's agent and members can see it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { canMount } from '../../support/mounts.ts';
import { ONE_MEMBER, timeBetweenMarks } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION, SNAPSHOT } from '../../support/snapshots.ts';
import { type Stack, terminate } from '../../support/stack.ts';

/** More than Node has I/O threads. */
const STORAGES = ['nfs-1', 'nfs-2', 'nfs-3', 'nfs-4', 'nfs-5'];

describe.runIf(canMount())('a mount that hangs', () => {
  let stack: Stack;
  let bindfs: ChildProcess;
  let mount: string;
  let shop: Database;
  let other: Database;
  let shopSnapshot: string;

  const applyStorages = (fields = {}): Promise<unknown> =>
    Promise.all(
      STORAGES.map((name) =>
        stack.apply(
          documentOf('BackupStorage', name, {
            type: 'Filesystem',
            path: `${mount}/${name}`,
            ...ENCRYPTION,
            ...fields,
          }),
        ),
      ),
    );
  const messageIn = async (phase: string, name: string): Promise<string> =>
    (
      await untilStatus<{ phase: string; message: string }>(
        stack,
        'backupstorages',
        name,
        (status) => status.phase === phase,
      )
    ).message;
  const create = (name: string, storage: string): Promise<Database> =>
    Database.create(stack, name, {
      ...ONE_MEMBER,
      version: MONGODB_7,
      maintenance: { interruption: 'Allowed' },
      ...windowPolicy(storage),
    });

  beforeAll(async () => {
    stack = await startWithoutPbm([]);
    mount = `${stack.dir}/nfs`;
    for (const directory of [mount, `${stack.dir}/export`]) mkdirSync(directory);
    const command = ['setpriv', '--pdeathsig=KILL', 'bindfs', '-f', `${stack.dir}/export`, mount];
    // A stopped process gets SIGHUP when its process group loses its shell.
    bindfs = spawn('unshare', ['--mount', '--propagation=private', ...command], {
      stdio: 'inherit',
      detached: true,
    });
    await stack.until(() => readFileSync(`/proc/${bindfs.pid}/mounts`, 'utf8').includes(mount), 'the mount');
    await stack.startAgent('local', { prefix: ['nsenter', `--target=${bindfs.pid}`, '--mount'] });
    await applyStorages();
    [shop, other] = await Promise.all([create('shop', 'nfs-1'), create('other', 'disk')]);
    [shopSnapshot] = await Promise.all([nextBackup(shop, 0), nextBackup(other, 0)]);
    await new Backups(shop).untilSummary(({ pitr }) => pitr === 'Running');
  });
  afterAll(() => {
    bindfs?.kill('SIGKILL');
    return stack?.stop();
  });

  test('is named by its storages and databases, and stops no other backups', async () => {
    const named = `the mount ${mount} (fuse) does not respond`;
    bindfs.kill('SIGSTOP');
    await new Backups(shop).request('hanging', SNAPSHOT);
    // A change makes the control plane check each storage.
    await applyStorages({ requireEncryptedClones: true });
    for (const name of STORAGES) expect(await messageIn('Failed', name)).toContain(`on host local, ${named}`);
    expect(await new Backups(shop).condition('StorageUnavailable')).toContain(named);

    await new Backups(other).take('unaffected', SNAPSHOT);
    await timeBetweenMarks(other, 'unaffected');
    const incidents = async (): Promise<string> =>
      JSON.stringify(await stack.server.api.get('/api/v1/incidents'));
    await expect.poll(incidents, { timeout: 3 * MINUTE, interval: SECOND }).toContain(named);
    expect(await incidents()).not.toContain('"other"');
  });

  test('is used again when it responds', async () => {
    bindfs.kill('SIGCONT');
    for (const name of STORAGES) await messageIn('Ready', name);
    await timeBetweenMarks(shop, shopSnapshot);
  });

  test('does not keep the agent from exiting', async () => {
    bindfs.kill('SIGSTOP');
    await applyStorages();
    await messageIn('Failed', 'nfs-5');
    const agent = stack.agents.get('local');
    await terminate(agent);
    expect([agent?.exitCode, agent?.signalCode]).toEqual([0, null]);
  });
});
