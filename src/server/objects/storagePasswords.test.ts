import { expect, test } from 'vitest';
import {
  bucket,
  bucketSecret,
  makeRecords,
  type RecordRig,
  secretDocument,
} from '../../../test/support/server/records.ts';
import type { StorageCommand, StorageResult } from '../../protocol/storageCommands.ts';

const RIGHT = 'canary-main-password';
const WRONG = bucketSecret('main', 'mistyped');
const SECRET = '/api/v1/namespaces/a/secrets/main';

/** The storage `main` has a snapshot. Its keys open with the passwords in `opening`, and it is down without that list. */
async function withSnapshot(storage: { opening?: readonly string[] } = { opening: [RIGHT] }) {
  const rig = await makeRecords();
  await rig.api.store.create({
    kind: 'Backup',
    namespace: 'a',
    name: 'first',
    spec: { mongodbResourceRef: { name: 'gone' }, type: 'snapshot' },
    status: { state: 'Succeeded', storage: 'main', prefix: 'a/gone', snapshot: {} },
  });
  const answer = async (_: string, command: StorageCommand): Promise<StorageResult> => {
    if (command.kind !== 'tryPassword' || storage.opening === undefined)
      return { ok: false, code: 'StorageUnavailable', message: 'no route' };
    const opensAny = storage.opening.includes(command.password.reveal());
    const isLost = !opensAny && storage.opening.includes(command.previous.reveal());
    return { ok: true, found: [], password: { opensAny, ...(isLost && { lost: 'restic' }) } };
  };
  Object.assign(rig.api.deps.agents, { storage: answer });
  return rig;
}

const apply = (rig: RecordRig, ...documents: readonly object[]) =>
  rig.belay(['apply', '-n', 'a', '-f', '-'], {
    stdin: documents.map((document) => JSON.stringify(document)).join('\n---\n'),
  });
const named = (name: string) => bucket('main', { encryption: { passwordSecretKeyRef: { name } } });

test('no way of changing a password loses the one that the backups need', async () => {
  const rig = await withSnapshot();
  const other = secretDocument('other', { password: 'another' });
  expect(await apply(rig, WRONG)).toMatchObject({ code: 4, err: expect.stringContaining('does not open') });
  expect((await apply(rig, named('other'), other)).code).toBe(4);
  await rig.apply([other]);
  const patch = JSON.stringify({ spec: named('other').spec });
  expect((await rig.belay(['patch', 'backupstorage', 'main', '-n', 'a', '-p', patch])).code).toBe(4);
  for (const response of [
    await rig.api.call('PUT', SECRET, { body: WRONG }),
    await rig.send(secretDocument('main', { accessKeyId: 'id', secretAccessKey: 'key' })),
    await rig.send(named('missing')),
  ])
    expect([response.status, response.body.code]).toEqual([409, 'Refused']);
  expect((await rig.api.call('DELETE', SECRET)).status).toBe(409);
  expect(await rig.value('a/main/password')).toBe(RIGHT);
});

test('the keys change and the Secret is renamed while the storage is down, but the password does not', async () => {
  const rig = await withSnapshot({});
  expect((await rig.send(WRONG)).text).toMatch(/no route.*belay.dev\/replace-password/);
  await rig.apply([secretDocument('main', { accessKeyId: 'id', secretAccessKey: 'new', password: RIGHT })]);
  expect((await apply(rig, named('renamed'), secretDocument('renamed', { password: RIGHT }))).code).toBe(0);
});

test('an annotation replaces the password, and the right one can be put back', async () => {
  const rig = await withSnapshot();
  await rig.apply([
    { ...WRONG, metadata: { name: 'main', annotations: { 'belay.dev/replace-password': 'true' } } },
  ]);
  expect(await rig.value('a/main/password')).toBe('mistyped-password');
  expect((await rig.send(bucketSecret('main', 'guessed'))).status).toBe(409);
  await rig.apply([bucketSecret('main', 'canary-main')]);
  expect(await rig.value('a/main/password')).toBe(RIGHT);
});

test('a password that has been added to the keys is accepted', async () => {
  const rig = await withSnapshot({ opening: [RIGHT, 'new-password'] });
  expect((await rig.send(bucketSecret('main', 'new'))).status).toBe(200);
});
