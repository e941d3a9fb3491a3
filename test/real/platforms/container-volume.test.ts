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

/** Both stop the container first. */
async function copyVolume(name: string): Promise<void> {
  await container.stop();
  execFileSync('cp', ['-a', '--sparse=always', DATA, path.join(scratch, name)]);
}

async function replaceVolume(name: string): Promise<void> {
  await container.stop();
  for (const entry of fs.readdirSync(DATA)) fs.rmSync(path.join(DATA, entry), { recursive: true });
  execFileSync('cp', ['-a', `${path.join(scratch, name)}/.`, DATA]);
}

/** Starts on outdated data, which must never pass the health check, and runs the printed restore. */
async function startOutdatedAndRestore(): Promise<void> {
  await start('belay restore create');
  expect(container.log).not.toContain(READY);
  const health = await output('health');
  expect(health).toMatch(/^unhealthy: shop is stopped, because it has outdated data/);
  await expect.poll(() => items().catch(() => 'refused'), POLL).toBe('refused');
  const command = /belay (restore create .*)/.exec(health)?.[1]?.split(' ') ?? [];
  const result = await container.belay(...command, '--yes');
  expect(result.code, result.out).toBe(0);
  await container.untilLogged(READY);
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

  test('a copy that lacks archived writes is unhealthy until they are restored', SLOW, async () => {
    await start();
    await order('rope');
    await copyVolume('monday');
    await start();
    expect(await container.belay('backup', 'create', 'shop')).toMatchObject({ code: 0 });
    await order('chalk');
    await replaceVolume('monday');
    await startOutdatedAndRestore();
    expect(await items()).toEqual(['chalk', 'rope']);
  });

  test('a storage that cannot be read does not keep the database down', SLOW, async () => {
    await container.stop();
    fs.chmodSync(BACKUPS, 0);
    await start().finally(() => fs.chmodSync(BACKUPS, 0o755));
    expect(await items()).toEqual(['chalk', 'rope']);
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
      .toMatch(/Status +Unknown.*\nPhase .*disk is full/);
    await expect.poll(whileFull('health'), POLL).toContain(`the volume at ${DATA} is full`);
    await container.stop('SIGKILL');
    fill();
    await start('cache   ');
    await expect.poll(whileFull('health'), POLL).toMatch(/^unhealthy: the volume at \S+ is full/);
  });
}

isolated('a container compares its volume with the storage', import.meta.filename, suite);
