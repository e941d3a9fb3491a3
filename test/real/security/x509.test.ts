/** X.509 between members: the change from a keyfile and back, and the database's other work under it. */

import { globSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { makeCertificate, type TestCertificate, tlsFiles } from '../../support/certificates.ts';
import { expectAuthMode, internalCluster, usersOf } from '../../support/clusterAuth.ts';
import { Database, type Fields } from '../../support/database.ts';
import { crashControlPlane, killChild, killHost, startHost } from '../../support/hosts.ts';
import { keysBelow, membersAccepting } from '../../support/keyfiles.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { backUp, contents, insert, restore } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import { Stack } from '../../support/stack.ts';
import { secretOf, untilCondition, untilServed } from '../../support/suppliedCertificates.ts';

const SEVERAL_ROLLOUTS = { timeout: 900_000 };
const env = { BELAY_QUIESCE_MILLIS: '1000' };
const REPLICA_SET = { type: 'ReplicaSet', members: 3 };
const SMALL_CLUSTER = {
  type: 'ShardedCluster',
  shardCount: 1,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
  maintenance: { interruption: 'Allowed' },
};
const [X509, KEYFILE] = [internalCluster('X509'), internalCluster('keyFile')];

async function started(starting: Promise<Stack>): Promise<Stack> {
  const stack = await starting;
  onTestFinished(() => stack.stop());
  return stack;
}

/** Waits for each mode separately, because the whole change can take longer than one wait allows. */
async function changeTo(db: Database, fields: Fields, modes: readonly (string | undefined)[]): Promise<void> {
  await db.apply(fields);
  for (const mode of modes) await untilReported(db, mode);
  await db.ready();
}

const untilReported = (db: Database, mode: string | undefined): Promise<void> =>
  db.stack.until(
    async () => (await db.members({ health: 'healthy' })).some((member) => member.clusterAuthMode === mode),
    `a member in mode ${mode}`,
  );

async function withoutFailedWrite(db: Database, work: () => Promise<void>): Promise<void> {
  const writer = await MajorityWriter.start(await db.stack.connect(db.name, `${db.name}-app`), 100);
  onTestFinished(() => writer.close());
  await work();
  await writer.proceeds();
  expect(await writer.stop()).toMatchObject({ errors: 0, lost: 0 });
}

async function toX509(db: Database): Promise<void> {
  const { out } = await db.stack.belay(['plan', '-f', '-'], JSON.stringify(db.document(X509)));
  expect.soft(out).toMatch(/keyFile → sendKeyFile.*sendKeyFile → sendX509.*sendX509 → x509/s);
  await changeTo(db, X509, ['sendKeyFile', 'sendX509', 'x509']);
  await expectAuthMode(db, 'x509');
  expect(await membersAccepting(db, keysBelow(db.stack.dir)[0] ?? '')).toBe(0);
}

async function toKeyfile(db: Database): Promise<void> {
  await changeTo(db, KEYFILE, ['sendX509', 'sendKeyFile', undefined]);
  await expectAuthMode(db, 'keyFile');
  expect(await usersOf(db, memberPem(db.stack))).not.toContain('__system');
}

/** Ends with the contents of the snapshot, after those of the logical backup. No member leaves mode x509. */
async function backUpAndRestore(db: Database): Promise<void> {
  await insert(db, 'shop.orders', [1]);
  await backUp(db, 'logical');
  await insert(db, 'shop.orders', [2]);
  await new Backups(db).take('files', { type: 'snapshot' });
  await insert(db, 'shop.orders', [3]);
  for (const [backup, ids] of [
    ['logical', [1]],
    ['files', [1, 2]],
  ] as const) {
    await restore(db, `from-${backup}`, { backup });
    await expectAuthMode(db, 'x509');
    expect(await contents(db)).toEqual({ 'shop.orders': ids });
  }
  expect((await db.journal()).filter(({ step }) => step === 'reload')).toEqual([]);
}

const memberPem = (stack: Stack): string =>
  readFileSync(globSync(`${stack.dir}/**/services/*/tls/member.pem`)[0] ?? '', 'utf8');

test('B2.14 a sharded cluster changes to X.509 without a failed write', SEVERAL_ROLLOUTS, async () => {
  const db = await Database.create(await started(Stack.start({ env })), 'wide', {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: 3,
    configServerCount: 3,
    mongosCount: 2,
    ...KEYFILE,
  });
  await withoutFailedWrite(db, () => toX509(db));
});

test('B2.14 a replica set changes to a keyfile without a failed write', SEVERAL_ROLLOUTS, async () => {
  const db = await Database.create(await started(Stack.start({ env })), 'orders', {
    ...REPLICA_SET,
    ...X509,
  });
  await withoutFailedWrite(db, () => toKeyfile(db));
});

test('B2.14 members use X.509, and no client certificate passes as a member', async () => {
  const stack = await started(Stack.start({ env }));
  const db = await Database.create(stack, 'orders', {
    ...REPLICA_SET,
    security: { authentication: { modes: ['SCRAM-SHA-256', 'X509'], internalCluster: 'X509' } },
  });
  await expectAuthMode(db, 'x509');
  await db.operate({ type: 'RotateTLS' });
  await db.crash(await db.member({ state: 'SECONDARY' }));
  expect(await usersOf(db, memberPem(stack))).toEqual(Array(3).fill('__system'));
  expect(await membersAccepting(db, keysBelow(stack.dir)[0] ?? '')).toBe(0);

  expect((await stack.belay(['rotate', 'keyfile', 'orders'])).err).toContain('accept no key');

  const file = path.join(stack.dir, 'client.pem');
  const issue = (user: string) =>
    stack.belay(['certificate', 'issue', 'orders', '--user', user, '--out', file]);
  expect(await issue('orders-app')).toMatchObject({ code: 0 });
  expect(await usersOf(db, readFileSync(file, 'utf8'))).toEqual(Array(3).fill('refused'));
  const uid = (await stack.object('mongodb', 'orders'))?.metadata.uid;
  await stack.apply(
    documentOf('MongoDBUser', 'impostor', {
      mongodbResourceRef: { name: 'orders' },
      db: '$external',
      username: `CN=app,OU=billing,OU=${uid},O=Belay`,
      roles: [{ name: 'read', db: 'shop' }],
    }),
  );
  rmSync(file);
  expect((await issue('impostor')).err).toContain("has the OU of the database's members");
});

test(
  'B2.14 backups, restores and an undo keep X.509, also when a member misses one',
  SEVERAL_ROLLOUTS,
  async () => {
    const stack = await started(startWithPassword([]));
    for (const host of ['db1', 'db2', 'db3']) await startHost(stack, host);
    const db = await Database.create(stack, 'orders', {
      ...REPLICA_SET,
      ...X509,
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    });
    await backUpAndRestore(db);

    // The member keeps running on the replaced data, with a valid certificate.
    const absent = await db.member({ state: 'SECONDARY' });
    const agent = absent.hostName ?? '';
    await killChild(stack.agents.get(agent));
    await stack.until(async () => (await db.members({ health: 'unknown' })).length === 1, 'a lost agent');
    await stack.run('restore', 'undo', 'from-files', '--yes');
    expect(await contents(db)).toEqual({ 'shop.orders': [1] });
    const primary = await db.member({ state: 'PRIMARY' });
    const { members } = await db.commandOn(primary, { replSetGetStatus: 1 });
    expect(members.filter(({ health }: Fields) => health === 0)).toHaveLength(1);
    await startHost(stack, agent);
    await changeTo(db, {}, ['sendKeyFile', 'sendX509', 'x509']);
    await expectAuthMode(db, 'x509');
    expect(await contents(db)).toEqual({ 'shop.orders': [1] });
  },
);

test(
  'B2.14 the change survives a lost host and a killed control plane, and turns around',
  SEVERAL_ROLLOUTS,
  async () => {
    const stack = await started(Stack.start({ agents: [], env }));
    for (const host of ['db1', 'db2', 'db3']) await startHost(stack, host);
    const db = await Database.create(stack, 'orders', REPLICA_SET);
    await db.underWrites(async () => {
      await db.apply(X509);
      const victim = await db.member({ clusterAuthMode: 'sendX509', stage: 'active' });
      await killHost(stack, victim.hostName ?? '');
      await crashControlPlane(stack);
      await db.apply(KEYFILE);
      await startHost(stack, 'db4');
      await stack.run('replace', 'orders', victim.name);
      await db.ready();
    });
    await expectAuthMode(db, 'keyFile');
  },
);

test(
  'B2.14 supplied server and cluster certificates are checked, and change their CA',
  SEVERAL_ROLLOUTS,
  async () => {
    const stack = await started(Stack.start({ env }));
    const attributes = 'O=Example, OU=orders';
    const supply = async (ca: TestCertificate): Promise<Awaited<ReturnType<typeof tlsFiles>>> => {
      const files = await tlsFiles(ca, { attributes, usages: ['serverAuth'] });
      await stack.apply(
        secretOf('prod-live-clusterfile', await tlsFiles(ca, { attributes, usages: ['clientAuth'] })),
      );
      await stack.apply(secretOf('prod-live-cert', files));
      return files;
    };
    const [first, second] = await Promise.all([makeCertificate('first'), makeCertificate('second')]);
    await supply(first);
    const db = await Database.create(stack, 'live', {
      ...SMALL_CLUSTER,
      ...internalCluster('X509', { tls: { certsSecretPrefix: 'prod' } }),
    });
    const pids = stack.mongods();
    await stack.apply(secretOf('prod-live-clusterfile', await tlsFiles(first, { attributes: 'O=Example' })));
    expect(await untilCondition(db, 'InvalidCertificate')).toContain('O, OU and DC must match');
    const { err } = await stack.belay(['apply', '-f', '-'], JSON.stringify(db.document(X509)));
    expect(err).toContain('the members recognize each other by O=Example,OU=orders');
    await untilServed(db, await supply(second));
    expect(stack.mongods()).toEqual(pids);
    // The router and the shard must open new connections, with the cluster certificate that they reloaded.
    await db.crash(await db.member({ role: 'config' }));
    await insert(db, 'shop.orders', [1]);
    await expectAuthMode(db, 'x509');
    const { cert, key } = await makeCertificate('app', {
      issuer: second,
      names: ['app'],
      attributes: 'O=Example, OU=apps',
    });
    expect(await usersOf(db, key + cert)).toEqual(Array(3).fill('refused'));
  },
);

test(
  'B2.14 a sharded cluster restores a snapshot and a logical backup with X.509',
  SEVERAL_ROLLOUTS,
  async () => {
    const db = await Database.create(await started(startWithPassword()), 'wide', {
      ...SMALL_CLUSTER,
      ...X509,
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    });
    await backUpAndRestore(db);
  },
);
