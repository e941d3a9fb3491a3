/** X.509 between members: the change from a keyfile and back, and the database's other work under it. */

import { globSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { makeCertificate, type TestCertificate, tlsFiles } from '../../support/certificates.ts';
import { expectAuthMode, internalCluster, usersOf } from '../../support/clusterAuth.ts';
import { Database, type Fields } from '../../support/database.ts';
import { killChild, startHost } from '../../support/hosts.ts';
import { keysBelow, membersAccepting } from '../../support/keyfiles.ts';
import { contents, insert, restore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';
import { secretOf, untilCondition, untilServed } from '../../support/suppliedCertificates.ts';

const SEVERAL_ROLLOUTS = { timeout: 900_000 };
const SMALL_CLUSTER = {
  type: 'ShardedCluster',
  shardCount: 1,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
  maintenance: { interruption: 'Allowed' },
};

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

/** No member leaves mode x509. */
async function backUpAndRestore(db: Database): Promise<void> {
  await nextBackup(db);
  await insert(db, 'shop.orders', [1]);
  await new Backups(db).take('files', SNAPSHOT);
  await insert(db, 'shop.orders', [2]);
  await restore(db, 'from-files', { backup: 'files' });
  await expectAuthMode(db, 'x509');
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
  expect((await db.journal()).filter(({ step }) => step === 'reload')).toEqual([]);
}

const memberPem = (stack: Stack): string =>
  readFileSync(globSync(`${stack.dir}/**/services/*/tls/member.pem`)[0] ?? '', 'utf8');

describe('a replica set', () => {
  let stack: Stack;
  let db: Database;

  beforeAll(async () => {
    stack = await startWithoutPbm([], { BELAY_QUIESCE_MILLIS: '1000' });
    for (const host of ['db1', 'db2', 'db3']) await startHost(stack, host);
    db = await Database.create(stack, 'orders', {
      type: 'ReplicaSet',
      members: 3,
      security: { authentication: { modes: ['SCRAM-SHA-256', 'X509'], internalCluster: 'X509' } },
      ...windowPolicy(),
    });
  });
  afterAll(() => stack?.stop());

  test(
    'B2.14 a restore keeps X.509, and after an undo that a member missed, the set returns to it without a failed write',
    SEVERAL_ROLLOUTS,
    async () => {
      await backUpAndRestore(db);

      // The member keeps running on the replaced data, with a valid certificate.
      const absent = await db.member({ state: 'SECONDARY' });
      const agent = absent.hostName ?? '';
      await killChild(stack.agents.get(agent));
      await stack.until(async () => (await db.members({ health: 'unknown' })).length === 1, 'a lost agent');
      await stack.run('restore', 'undo', 'from-files', '--yes');
      expect(await contents(db)).toEqual({ 'shop.orders': [1, 2] });
      const primary = await db.member({ state: 'PRIMARY' });
      const { members } = await db.commandOn(primary, { replSetGetStatus: 1 });
      expect(members.filter(({ health }: Fields) => health === 0)).toHaveLength(1);
      await withoutFailedWrite(db, async () => {
        await startHost(stack, agent);
        await changeTo(db, {}, ['sendKeyFile', 'sendX509', 'x509']);
      });
      await expectAuthMode(db, 'x509');
      expect(await contents(db)).toEqual({ 'shop.orders': [1, 2], 'live.writes': expect.any(Array) });
    },
  );

  test('B2.14 members use X.509, and neither a key nor a client certificate passes as a member', async () => {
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
});

test(
  'B2.14 a sharded cluster changes the CA of its supplied certificates, restores a snapshot, and changes to a keyfile',
  SEVERAL_ROLLOUTS,
  async () => {
    const stack = await startWithoutPbm();
    onTestFinished(() => stack.stop());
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
      ...windowPolicy(),
      ...internalCluster('X509', { tls: { certsSecretPrefix: 'prod' } }),
    });
    const pids = stack.mongods();
    await stack.apply(secretOf('prod-live-clusterfile', await tlsFiles(first, { attributes: 'O=Example' })));
    expect(await untilCondition(db, 'InvalidCertificate')).toContain('O, OU and DC must match');
    const { err } = await stack.belay(
      ['apply', '-f', '-'],
      JSON.stringify(db.document(internalCluster('X509'))),
    );
    expect(err).toContain('the members recognize each other by O=Example,OU=orders');
    await untilServed(db, await supply(second));
    expect(stack.mongods()).toEqual(pids);
    // The router and the shard must open new connections, with the cluster certificate that they reloaded.
    await db.crash(await db.member({ role: 'config' }));
    await backUpAndRestore(db);
    const { cert, key } = await makeCertificate('app', {
      issuer: second,
      names: ['app'],
      attributes: 'O=Example, OU=apps',
    });
    expect(await usersOf(db, key + cert)).toEqual(Array(3).fill('refused'));

    const keyfile = internalCluster('keyFile', { tls: { certsSecretPrefix: 'prod' } });
    // With a keyfile, a member presents its server certificate to the others.
    await expect(db.apply(keyfile)).rejects.toMatchObject({
      problems: [{ message: expect.stringContaining('clientAuth') }],
    });
    const forBoth = await tlsFiles(second, { attributes, usages: ['serverAuth', 'clientAuth'] });
    await stack.apply(secretOf('prod-live-cert', forBoth));
    await untilServed(db, forBoth);
    await changeTo(db, keyfile, ['sendX509', 'sendKeyFile', undefined]);
    await expectAuthMode(db, 'keyFile');
    expect(await usersOf(db, memberPem(stack))).not.toContain('__system');
  },
);
