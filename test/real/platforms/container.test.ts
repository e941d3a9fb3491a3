/** `belay up --container` in namespaces, without an engine. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { segmentsAmong } from '../../../src/backup/archive/layout.ts';
import { GIB } from '../../../src/base/units.ts';
import {
  Container,
  type ContainerOptions,
  IMAGE,
  mount,
  mountCheckout,
  ownedDirectory,
} from '../../support/container.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { resticBuild } from '../../support/restic.ts';
import { XfsDisk } from '../../support/xfs.ts';

const restic = await resticBuild();
const [DATA, BACKUPS, FILE, SECRETS] = ['/run/data', '/run/backups', '/run/belay.yaml', '/run/secrets'];
const CA = '/run/ca.pem';
const ARGS = ['--container', '--address', 'db1', '--data', DATA, '--apply', FILE];
const READY = 'from containers';
const SLOW = { timeout: 240_000 };
const POLL = { timeout: 120_000, interval: 500 };

const USER = `
apiVersion: belay.dev/v1
kind: MongoDBUser
metadata: {name: app}
spec:
  username: app
  mongodbResourceRef: {name: shop}
  passwordSecretKeyRef: {name: app-password}
  roles: [{name: readWrite, db: shop}]
`;
const DOCUMENTS = `
apiVersion: belay.dev/v1
kind: MongoDB
metadata: {name: shop}
spec:
  type: Standalone
  version: "7.0"
  maintenance: {interruption: Allowed}
  backup: {storage: local, recoveryWindow: 7d}
---
apiVersion: belay.dev/v1
kind: BackupStorage
metadata: {name: local}
spec:
  type: Filesystem
  path: ${BACKUPS}
  encryption: {passwordSecretKeyRef: {name: backup-password}}
---${USER}`;
const READER = USER.replaceAll(/(name: )app\b(?!-)/g, '$1reports').replace('readWrite', 'read');

let scratch: string;
let container: Container;
let uri: string;
let password = 'first p@ssword';

const writeSecret = (name: string, value: string): void =>
  fs.writeFileSync(path.join(SECRETS, name), `${value}\n`);

function setMemoryLimit(bytes: number): void {
  for (const root of ['/sys/fs/cgroup', '/sys/fs/cgroup/memory']) {
    fs.mkdirSync(root, { recursive: true });
    fs.writeFileSync(`${root}/memory.max`, `${bytes}\n`);
  }
}

async function start(options?: ContainerOptions): Promise<void> {
  container = new Container(ARGS, options);
  await container.untilLogged(READY);
}

async function refusal(args: readonly string[], options?: ContainerOptions): Promise<string> {
  const refused = new Container(args, options);
  expect(await refused.exited, refused.log).not.toBe(0);
  return refused.log;
}

/** Always uses the connection string that the first start has logged. */
async function asApp<T>(work: (client: MongoClient) => Promise<T>): Promise<T> {
  const client = new MongoClient(uri.replace('PASSWORD', encodeURIComponent(password)));
  return work(client).finally(() => client.close());
}

async function asAdmin<T>(user: string, work: (client: MongoClient) => Promise<T>): Promise<T> {
  const client = new MongoClient(
    (await container.belay('connect', 'shop', '--user', user, '--print')).out.trim(),
  );
  return work(client).finally(() => client.close());
}

/** Returns the write's timestamp in the oplog. */
const order = (item: string): Promise<bigint> =>
  asApp(async (client) => {
    const reply = await client
      .db('shop')
      .command({ insert: 'orders', documents: [{ item }], writeConcern: { w: 'majority' } });
    return reply['operationTime'].toBigInt();
  });
const items = (): Promise<unknown> =>
  asApp((client) => client.db('shop').collection('orders').distinct('item'));
const health = async (): Promise<string> => {
  const { code, out } = await container.belay('health');
  return `${code} ${out}`;
};
const cacheBytes = (): Promise<number> =>
  asAdmin(
    'clusterMonitor',
    async (client) =>
      (await client.db('admin').command({ serverStatus: 1 }))['wiredTiger'].cache['maximum bytes configured'],
  );
const filesNamed = (name: string): readonly string[] =>
  fs.globSync(`${DATA}/agent/{services/*,volumes/*/data}/${name}`);
/** mongod empties its lock file in a clean shutdown. */
const wasShutDownCleanly = (): boolean =>
  filesNamed('mongod.lock')
    .map((file) => fs.statSync(file).size)
    .join() === '0';

function isArchived(timestamp: bigint): boolean {
  const files = fs
    .globSync(`${BACKUPS}/**/oplog/**/*.age`)
    .map((file) => ({ key: file.slice(file.indexOf('oplog/')), size: fs.statSync(file).size, version: '' }));
  return segmentsAmong(files).some(({ end }) => end.ts >= timestamp);
}

function suite(): void {
  beforeAll(() => {
    createNetwork();
    mountCheckout();
    mount(path.join(MONGODB_DIR, MONGODB_7), path.join(IMAGE.mongodb, MONGODB_7));
    mount(path.dirname(restic.executable), IMAGE.bin);
    scratch = fs.mkdtempSync('/var/tmp/belay-container-');
    mount(ownedDirectory(path.join(scratch, 'data')), DATA);
    mount(ownedDirectory(new XfsDisk(path.join(scratch, 'backups')).path), BACKUPS);
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/sys/fs/cgroup']);
    setMemoryLimit(3 * GIB);
    fs.mkdirSync(SECRETS);
    writeSecret('app_password', password);
    writeSecret('backup_password', 'first-storage-password');
  });
  beforeEach(() => onTestFailed(() => console.log(container?.log)));
  afterAll(async () => {
    await container?.stop('SIGKILL');
    execFileSync('umount', ['--lazy', path.join(scratch, 'backups')]);
    fs.rmSync(scratch, { recursive: true, force: true });
  });

  test('an unsuitable container or first file is refused with the fix', SLOW, async () => {
    const anonymous = ownedDirectory(path.join(scratch, 'ab'.repeat(32), '_data'));
    mount(anonymous, '/run/anonymous');
    expect(await refusal(ARGS, { root: true })).toContain('must not run as root');
    expect(await refusal([...ARGS, '--data', '/run/memory'])).toContain('is on a tmpfs');
    expect(await refusal([...ARGS, '--data', '/run/anonymous'])).toContain('is on an anonymous volume');
    fs.writeFileSync(`${DATA}/WiredTiger`, '');
    expect(await refusal(ARGS)).toContain('the data files of another MongoDB');
    fs.rmSync(`${DATA}/WiredTiger`);
    expect(await refusal([...ARGS, '--address', 'localhost'])).toContain(
      "set --address to the service's name",
    );
    fs.writeFileSync(
      FILE,
      DOCUMENTS.replace(BACKUPS, '/run/memory').replace('Standalone', 'ReplicaSet\n  members: 3'),
    );
    const log = await refusal(ARGS);
    expect(log).toMatch(/spec.path +is on a tmpfs/);
    expect(log).toContain('a container runs one member');
    expect(filesNamed('service.json')).toEqual([]);
  });

  test('the first start is unhealthy until the user can write, and logs no secret', SLOW, async () => {
    fs.writeFileSync(FILE, `${DOCUMENTS}---${READER}`);
    container = new Container(ARGS);
    await container.untilLogged('not ready');
    expect(await health()).toMatch(/^1 unhealthy: /);
    await container.untilLogged('ca.pem   ');
    expect(container.log).toContain('ready: app can write to shop');
    fs.writeFileSync(CA, (await container.belay('connect', 'shop', '-o', 'jsonpath={.caPem}')).out);
    uri = /from containers (\S+)/.exec(container.log)?.[1]?.replace('ca.pem', CA) ?? '';
    await order('rope');
    expect(container.log).toContain('mongodb://app:PASSWORD@localhost:27017/?directConnection=true');
    expect(container.log).not.toMatch(/p(@|%40)ssword|storage-password|https?:/);
    expect(await cacheBytes()).toBe(0.75 * GIB);
    expect(await container.belay('backup', 'create', 'shop', '--name', 'first')).toMatchObject({ code: 0 });
  });

  test('the health check writes nothing, and fails under a write block', SLOW, async () => {
    await expect.poll(health, POLL).toBe('0 healthy: app can write to shop\n');
    await asAdmin('backup', async (client) => {
      const oplog = client.db('local').collection('oplog.rs');
      expect(await oplog.distinct('op', { ns: /^(shop|belay)\./ })).toEqual(['c', 'i']);
      expect(await client.db('shop').listCollections().toArray()).toMatchObject([{ name: 'orders' }]);
      await client.db('admin').command({ setUserWriteBlockMode: 1, global: true });
      await expect.poll(health, POLL).toMatch(/^1 .*writes are blocked/);
      await client.db('admin').command({ setUserWriteBlockMode: 1, global: false });
    });
  });

  test('a second container on the volume is refused', SLOW, async () => {
    expect(await refusal(ARGS, { host: 'db2' })).toContain('DataFolderInUse');
    await expect.poll(health, POLL).toMatch(/^0 /);
  });

  test(
    'a stop archives the last write and shuts down cleanly, also after a second signal',
    SLOW,
    async () => {
      await container.untilLogged(`copied MongoDB ${MONGODB_7}`);
      const written = await order('harness');
      container.signal('SIGTERM');
      await container.untilLogged('stopping');
      expect(await container.stop()).toBe(0);
      expect(container.log).toMatch(/shutting MongoDB down\nstopped\n$/);
      expect([isArchived(written), wasShutDownCleanly()]).toEqual([true, true]);
      expect(await refusal([...ARGS, '--address', 'db2'], { host: 'db2' })).toContain('set --address db1');
    },
  );

  test('a new container follows its limit and secrets, without the build in its image', SLOW, async () => {
    setMemoryLimit(2 * GIB);
    password = 'second-password';
    writeSecret('app_password', password);
    writeSecret('backup_password', 'second-storage-password');
    fs.writeFileSync(FILE, DOCUMENTS);
    await start({ env: { BELAY_INSTALL_DIR: '/run/image/other' } });
    expect(await items()).toEqual(['harness', 'rope']);
    expect(await cacheBytes()).toBe(0.25 * GIB);
    expect(container.log).toContain('mongodb/shop unchanged');
    const described = await container.belay('describe', 'mongodb', 'shop');
    expect(container.log + described.out).not.toContain('stopped unexpectedly');
    expect(container.log).not.toMatch(/only 0.25 GB|no working copy/);
    expect(container.log).toContain('mongodbusers/reports is no longer in');
    expect(await health()).toMatch(/^0 .*\nerror: [\s\S]*the password of BackupStorage local is not changed/);
  });

  test('a stop during a snapshot is clean too', SLOW, async () => {
    const written = await order('carabiner');
    await asAdmin('clusterMonitor', async (client) => {
      let ended = false;
      void container.belay('backup', 'create', 'shop').then(() => {
        ended = true;
      });
      const isLocked = async (): Promise<boolean> =>
        ended || (await client.db('admin').command({ currentOp: 1 }))['fsyncLock'] === true;
      await expect.poll(isLocked, { ...POLL, interval: 20 }).toBe(true);
    });
    expect(await container.stop()).toBe(0);
    expect([isArchived(written), wasShutDownCleanly()]).toEqual([true, true]);
    await start();
  });

  test('the backups stay usable, and the health check fails during a restore', SLOW, async () => {
    const restore = container.belay('restore', 'create', 'shop', '--backup', 'first', '--yes');
    await expect.poll(health, POLL).toMatch(/^1 unhealthy: restore \S+ is replacing the data/);
    expect(await restore).toMatchObject({ code: 0 });
    await expect.poll(health, POLL).toMatch(/^0 /);
    expect(await items()).toEqual(['rope']);
  });

  test('after a kill, a renamed database is refused and the existing one serves', SLOW, async () => {
    await order('helmet');
    await container.stop('SIGKILL');
    writeSecret('backup_password', 'first-storage-password');
    fs.writeFileSync(FILE, DOCUMENTS.replaceAll('name: shop', 'name: store'));
    await start();
    expect(await items()).toEqual(['helmet', 'rope']);
    expect(await health()).toMatch(/^0 .*cannot be renamed/s);
    expect((await container.belay('get', 'mongodb', '-o', 'name')).out).toBe('mongodb/shop\n');
    expect((await container.belay('describe', 'mongodb', 'shop')).out).toContain('NotApplied');
  });

  test('backups that fail are a warning of the health check and of the log', SLOW, async () => {
    execFileSync('chmod', ['-R', 'a-w', BACKUPS]);
    try {
      await order('rope');
      await expect.poll(health, POLL).toMatch(/^0 .*\nwarning: the oplog of shop is not archived/s);
      await container.untilLogged('warning: the oplog of shop is not archived');
    } finally {
      execFileSync('chmod', ['-R', 'u+w', BACKUPS]);
    }
  });

  test('a hanging storage does not prevent a clean shutdown', SLOW, async () => {
    const before = await order('chalk');
    await expect.poll(() => isArchived(before), POLL).toBe(true);
    execFileSync('fsfreeze', ['--freeze', BACKUPS]);
    try {
      await order('sling');
      container.signal('SIGTERM');
      await container.untilLogged('\nstopped\n');
      expect(container.log).toContain('cannot archive the last writes');
      expect(wasShutDownCleanly()).toBe(true);
    } finally {
      execFileSync('fsfreeze', ['--unfreeze', BACKUPS]);
    }
    await container.exited;
  });

  test('without --container, an unreadable file is reported and the database starts', SLOW, async () => {
    fs.writeFileSync(FILE, 'kind: [');
    container = new Container(ARGS.slice(1));
    await container.untilLogged('the existing databases keep running');
    expect(await items()).toEqual(['chalk', 'helmet', 'rope', 'sling']);
  });
}

isolated('a container serves one database', import.meta.filename, suite);
