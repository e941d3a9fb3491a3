// @module-tag archive
/** `belay up --container` on a volume that is outdated or full. The tests build on each other. */
import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { GIB, MIB } from '../../../src/base/units.ts';
import { Container, IMAGE, mount, mountCheckout, ownedDirectory } from '../../support/container.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { resticBuild } from '../../support/restic.ts';
import { XfsDisk } from '../../support/xfs.ts';

const restic = await resticBuild();
const [DATA, BACKUPS, FILE, SECRETS] = ['/run/data', '/run/backups', '/run/belay.yaml', '/run/secrets'];
const ARGS = ['--container', '--address', 'db1', '--data', DATA, '--apply', FILE];
const READY = '\nready: app can write';
const SLOW = { timeout: 400_000 };
const POLL = { timeout: 120_000, interval: 3000 };

const DOCUMENTS = `
apiVersion: belay.dev/v1
kind: MongoDB
metadata: {name: shop}
spec:
  type: Standalone
  version: "7.0"
  storage: {size: 1Gi}
  security: {tls: {mode: disabled}}
  maintenance: {interruption: Allowed}
  backup: {storage: local, recoveryWindow: 7d, snapshotMethod: Locked}
---
apiVersion: belay.dev/v1
kind: BackupStorage
metadata: {name: local}
spec: {type: Filesystem, path: ${BACKUPS}, encryption: {passwordSecretKeyRef: {name: password}}}
---
apiVersion: belay.dev/v1
kind: MongoDBUser
metadata: {name: app}
spec:
  username: app
  mongodbResourceRef: {name: shop}
  passwordSecretKeyRef: {name: password}
  roles: [{name: readWrite, db: shop}]
`;

let scratch: string;
let disk: XfsDisk;
let container: Container;

async function start(until = READY): Promise<void> {
  container = new Container(ARGS);
  await container.untilLogged(until);
}

function asApp<T>(work: (client: MongoClient) => Promise<T>): Promise<T> {
  const client = new MongoClient(
    'mongodb://app:a-long-password@db1:27017/?directConnection=true&serverSelectionTimeoutMS=5000',
  );
  return work(client).finally(() => client.close());
}

const order = (item: string): Promise<unknown> =>
  asApp((client) => client.db('shop').collection('orders').insertOne({ item }));
const items = (): Promise<unknown> =>
  asApp((client) => client.db('shop').collection('orders').distinct('item'));
const output = async (...args: readonly string[]): Promise<string> => (await container.belay(...args)).out;

/** Both stop the container first. Without a name, the volume is emptied. */
async function copyVolume(name: string): Promise<void> {
  await container.stop();
  execFileSync('cp', ['-a', '--sparse=always', DATA, path.join(scratch, name)]);
}

async function replaceVolume(name?: string): Promise<void> {
  await container.stop();
  for (const entry of fs.readdirSync(DATA)) fs.rmSync(path.join(DATA, entry), { recursive: true });
  if (name !== undefined) execFileSync('cp', ['-a', `${path.join(scratch, name)}/.`, DATA]);
}

/** Starts on outdated data, which must never pass the health check, and runs the first printed command with these words. */
async function startOutdatedAndRun(words: string, ...flags: readonly string[]): Promise<void> {
  await start('belay restore create');
  expect(container.log).not.toContain(READY);
  const health = await output('health');
  expect(health).toMatch(/^unhealthy: shop is stopped, because it has outdated data/);
  await expect.poll(() => items().catch(() => 'refused'), POLL).toBe('refused');
  const command = new RegExp(`belay (${words} .*)`).exec(health)?.[1]?.split(' ') ?? [];
  const result = await container.belay(...command, ...flags);
  expect(result.code, result.out).toBe(0);
  await container.untilLogged(READY);
}

async function takeSnapshot(): Promise<void> {
  expect(await container.belay('backup', 'create', 'shop')).toMatchObject({ code: 0 });
}

function suite(): void {
  beforeAll(() => {
    createNetwork();
    mountCheckout();
    mount(path.join(MONGODB_DIR, MONGODB_7), path.join(IMAGE.mongodb, MONGODB_7));
    mount(path.dirname(restic.executable), IMAGE.bin);
    scratch = fs.mkdtempSync('/var/tmp/belay-container-');
    // Too small for a copy of the build.
    disk = new XfsDisk(path.join(scratch, 'data'), 2 * GIB);
    mount(ownedDirectory(disk.path), DATA);
    mount(ownedDirectory(path.join(scratch, 'backups')), BACKUPS);
    fs.mkdirSync(SECRETS);
    fs.writeFileSync(path.join(SECRETS, 'password'), 'a-long-password');
    fs.writeFileSync(FILE, DOCUMENTS);
  });
  beforeEach(() => onTestFailed(() => console.log(container?.log)));
  afterAll(async () => {
    await container?.stop('SIGKILL');
    disk.unmount();
    fs.rmSync(scratch, { recursive: true, force: true });
  });

  test('an older copy of an idle database is healthy', SLOW, async () => {
    await start();
    await order('rope');
    await copyVolume('monday');
    await start();
    await replaceVolume('monday');
    await start();
    expect(container.log).not.toContain('outdated');
  });

  test('a copy that lacks archived writes is unhealthy until they are restored', SLOW, async () => {
    await takeSnapshot();
    await order('chalk');
    await replaceVolume('monday');
    await startOutdatedAndRun('restore create', '--yes');
    expect(await items()).toEqual(['chalk', 'rope']);
  });

  test('so is a volume whose database has continued on another one', SLOW, async () => {
    await takeSnapshot();
    await copyVolume('tuesday');
    await replaceVolume();
    await start();
    await order('sling');
    await replaceVolume('tuesday');
    await startOutdatedAndRun('restore create', '--yes');
    expect(await items()).toEqual(['chalk', 'rope', 'sling']);
  });

  test('an accepted loss is not reported again', SLOW, async () => {
    await replaceVolume('monday');
    await startOutdatedAndRun('accept-data-loss');
    await takeSnapshot();
    await container.stop();
    await start();
    expect([await items(), container.log.includes('outdated')]).toEqual([['rope'], false]);
  });

  test('a storage that cannot be read does not keep the database down', SLOW, async () => {
    await container.stop();
    fs.chmodSync(BACKUPS, 0);
    await start().finally(() => fs.chmodSync(BACKUPS, 0o755));
    expect(await items()).toEqual(['rope']);
  });

  test('describe and the health check name a full volume', SLOW, async () => {
    disk.leaveFree(4 * MIB);
    const fill = (): unknown => spawnSync('sh', ['-c', 'cat /dev/zero >> rest'], { cwd: DATA });
    const whileFull =
      (...args: readonly string[]) =>
      (): Promise<string> => {
        fill();
        return output(...args);
      };
    await expect
      .poll(whileFull('describe', 'mongodb', 'shop'), POLL)
      .toMatch(/Status +Unknown: .*disk is full/);
    await expect.poll(whileFull('health'), POLL).toContain(`the volume at ${DATA} is full`);
    await container.stop('SIGKILL');
    fill();
    await start('cache   ');
    await expect.poll(whileFull('health'), POLL).toMatch(/^unhealthy: the volume at \S+ is full/);
  });
}

isolated('a container compares its volume with the storage', import.meta.filename, suite);
