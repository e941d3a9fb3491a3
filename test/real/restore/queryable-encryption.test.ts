/** Writes to a collection with Queryable Encryption, as its drivers leave them on the server. */
import { Binary, type Collection, type Document, UUID } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { ONE_MEMBER, restore } from '../../support/restores.ts';
import { nextBackup, startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const UNCHECKED = { bypassDocumentValidation: true };
const tag = (byte: number): Binary => new Binary(Buffer.alloc(32, byte));

let stack: Stack;
let db: Database;

const withPatients = <T>(
  work: (patients: Collection<Document & { _id: number }>) => Promise<T>,
): Promise<T> => db.withClient((client) => work(client.db('clinic').collection('patients')), 'backup');
const patients = (): Promise<Document[]> => withPatients((collection) => collection.find().toArray());
const insertPatient = (_id: number): Promise<unknown> =>
  withPatients((collection) => collection.insertOne({ _id, __safeContent__: [tag(_id)] }, UNCHECKED));

beforeAll(async () => {
  stack = await startWithPassword();
  await stack.apply(documentOf('BackupStorage', 'plain', { type: 'Filesystem', path: `${stack.dir}/plain` }));
  db = await Database.create(stack, 'clinic', {
    ...ONE_MEMBER,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 'plain', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } },
  });
});
afterAll(() => stack?.stop());

test('after a logical backup, the range ends before the write, and the next backup has it', async () => {
  const backup = await nextBackup(db);
  const fields = [{ path: 'ssn', keyId: new UUID(), bsonType: 'string', queries: { queryType: 'equality' } }];
  await db.withClient(
    (client) => client.db('clinic').createCollection('patients', { encryptedFields: { fields } }),
    'backup',
  );
  await untilSaved(db, backup, await nextSecond());
  await insertPatient(1);
  const [written, expected] = [Date.now(), await patients()];
  const { rangeEndReason, restorableUntil = '' } = await new Backups(db).until(
    backup,
    (status) => status.rangeEndReason !== undefined,
  );
  expect(rangeEndReason).toContain('clinic.patients had a write with Queryable Encryption');
  const next = await nextBackup(db, written);
  await restore(db, 'before', { backup, pointInTime: restorableUntil });
  expect(await patients()).toEqual([]);
  await restore(db, 'after', { backup: next });
  expect(await patients()).toEqual(expected);
});

test('with a recovery window, the writes are restored', async () => {
  const since = Date.now();
  await db.change(windowPolicy());
  await new Backups(db).untilSummary(({ lastSnapshot }) => lastSnapshot !== undefined);
  const backup = await nextBackup(db, since);
  await insertPatient(2);
  await withPatients((collection) =>
    collection.updateOne({ _id: 2 }, { $set: { '__safeContent__.1': tag(3) } }, UNCHECKED),
  );
  const [expected, pointInTime] = [await patients(), await nextSecond()];
  await insertPatient(4);
  await untilSaved(db, backup, pointInTime);
  await restore(db, 'window', { backup, pointInTime });
  expect(await patients()).toEqual(expected);
});
