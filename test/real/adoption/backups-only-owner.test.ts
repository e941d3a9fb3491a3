/** The owner of a replica set of one member changes it while Belay backs it up. The tests build on each other. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { problemInfo } from '../../../src/model/kinds/problemTable.ts';
import { BackedUpSet, conditionOf, MONITOR_ID } from '../../support/external/backupsOnly.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { PATIENCE, terminate } from '../../support/stack.ts';

let orders: BackedUpSet;

beforeAll(async () => {
  orders = await BackedUpSet.start({ members: [{}], tlsMode: 'requireTLS' });
  await orders.mark(1);
  await orders.apply({});
  await orders.untilProtected();
});
afterAll(() => orders?.stop());

const isOwners = ({ host }: Document): boolean => orders.set.members.some((member) => member.host === host);

const changeMembers = (change: (members: Document[]) => Document[]): Promise<void> =>
  orders.set.reconfigure((config) => ({ ...config, members: change(config['members']) }));

const untilBackupsFail = (): Promise<MongoDBStatus> =>
  orders.backups.untilDatabase((status) => conditionOf(status, 'BackupReady') === 'False');

/** The owner's only member is the last one that was started. */
async function restartOwner(version = MONGODB_7): Promise<void> {
  const { set } = orders;
  const member = set.member(set.members.length - 1);
  await terminate(member.process);
  const upgraded = { ...member, command: member.command.map((word) => word.replace(MONGODB_7, version)) };
  set.members.splice(-1, 1, upgraded);
  await set.startMember(upgraded);
  await set.command({ ping: 1 });
}

async function resume(): Promise<void> {
  await orders.operate({ type: 'ResumeAdoption' });
  await orders.untilProtected();
  await orders.expectOneHiddenMember();
}

test("Belay's one user resizes the member's oplog and reloads its certificate", async () => {
  const before = await orders.ownersSettings();
  await orders.change({ additionalMongodConfig: { 'replication.oplogSizeMB': 1000 } });
  await orders.storeCertificate();
  const done = async (): Promise<readonly string[]> => (await orders.journal()).map(({ step }) => step);
  await expect
    .poll(done, { timeout: PATIENCE })
    .toEqual(expect.arrayContaining(['resizeOplog', 'rotateCertificate']));
  expect(await orders.ownersSettings()).toEqual(before);
});

test('a removed member is reported, and joins again only on request', async () => {
  await changeMembers((members) => members.filter(isOwners));
  expect(await orders.blocked('BackupMemberRemoved')).toContain('belay adopt resume orders');
  await untilBackupsFail();
  await orders.mark(2);
  expect(await orders.managedEntries()).toEqual([]);
  await resume();
});

test('a dropped user is reported, and created again only on request', async () => {
  await orders.set.command({ dropUser: 'belay-clusterMonitor' });
  await orders.blocked('BackupUserChanged');
  expect((await orders.accounts()).map(({ _id }) => _id)).not.toContain(MONITOR_ID);
  await resume();
});

test('Belay follows the replacement of its only seed, and a forced reconfiguration', async () => {
  const { set } = orders;
  const [seed, { host }] = [set.member(0), await set.startSpare()];
  await changeMembers((members) => [...members, { _id: 7, host, votes: 0, priority: 0 }]);
  await set.untilHealthy();
  await orders.backups.untilDatabase(({ adoption }) => adoption?.externalMembers.length === 2);
  const { term: _, members, ...config } = await set.config();
  await set.kill(seed);
  const others = members.filter((row: Document) => !isOwners(row));
  const forced = { ...config, members: [...others, { _id: 7, host, priority: 2 }] };
  await set.commandOn(set.member(1), { replSetReconfig: forced, force: true });
  await orders.mark(3);
  expect((await orders.untilProtected()).adoption?.externalMembers).toEqual([host]);
});

test('a rotated key is reported, and the member gets the new one from the Secret', async () => {
  const key = randomBytes(48).toString('base64');
  writeFileSync(orders.set.keyFile, key);
  // The owner's member becomes primary only after Belay has stopped its own.
  await restartOwner();
  expect(await orders.blocked('BackupMemberRejected')).toContain('Secret orders-old-key');
  const { problems = [] } = await untilBackupsFail();
  expect(problems.map(({ code }) => problemInfo(code)?.alert)).not.toContain('NotWritable');
  await orders.mark(4);
  await orders.storeKey(key);
  expect((await orders.untilProtected()).backup?.restorable).toHaveLength(1);
});

test('an upgrade is reported, and a new spec.version repairs the member even after the FCV was raised', async () => {
  await restartOwner(MONGODB_8);
  expect(await orders.blocked('BackupMemberOutdated')).toContain('set spec.version to "8.0"');
  await orders.set.command({ setFeatureCompatibilityVersion: '8.0', confirm: true });
  await untilBackupsFail();
  await orders.mark(5);
  await orders.apply({ version: MONGODB_8 });
  expect(await orders.untilProtected()).toMatchObject({
    version: MONGODB_8,
    featureCompatibilityVersion: '8.0',
  });
});

test('a deletion removes only the member and the user', async () => {
  const before = await orders.ownersSettings();
  await orders.stack.run('delete', 'mongodb', 'orders', '--yes');
  expect(await orders.ownersSettings()).toEqual(before);
  expect(await orders.managedEntries()).toEqual([]);
  expect((await orders.accounts()).map(({ _id }) => _id)).not.toContain(MONITOR_ID);
});
