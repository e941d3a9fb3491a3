/** Names the users and roles that the restored databases have lost, and brings them back. Their credentials stay in memory. */
import { type MongoClient, MongoServerError } from 'mongodb';
import { rawDocuments } from '../../../../collections/cursor.ts';
import type { RawDocument } from '../../../../collections/rawDocument.ts';
import { insertOf } from '../../../../collections/write.ts';
import { DUPLICATE_KEY, LOCAL } from '../../../../driver/command.ts';
import { databaseOf, isWholeDatabase } from '../../../../model/kinds/restoreNames.ts';
import type { ListedAccount, OmissionLists } from '../../../../model/kinds/restoreOmissions.ts';
import type { UserRules } from '../../../../protocol/recovery.ts';
import { type Live, retried, write } from './live.ts';
import { type Account, type Comparison, compareAccounts } from './missingUsers.ts';

const COLLECTIONS = { role: 'system.roles', user: 'system.users' } as const;
const BATCH_SIZE = 100;

export interface StoredAccount extends Account {
  readonly document: Buffer;
}

/** What is needed to compare the users of a restore with the running database. */
interface UserSelection {
  readonly from: readonly string[];
  readonly rules: UserRules;
  /** All accounts at the target time. */
  readonly earlier: readonly StoredAccount[];
}

const accountOf = (kind: Account['kind'], stored: RawDocument): StoredAccount => ({
  kind,
  name: stored.text('_id'),
  db: stored.text('db'),
  roles: stored
    .documents('roles')
    .map((role) => ({ name: `${role.text('db')}.${role.text('role')}`, db: role.text('db') })),
  privilegeDatabases: stored.documents('privileges').map((each) => each.document('resource').text('db')),
  document: stored.bytes,
});

/** In a sharded cluster, `client` must reach the config servers or a router. */
export async function readAccounts(client: MongoClient): Promise<readonly StoredAccount[]> {
  const read = async (kind: Account['kind']): Promise<readonly StoredAccount[]> => {
    const stored = await rawDocuments(client.db('admin'), {
      find: COLLECTIONS[kind],
      sort: { _id: 1 },
      ...LOCAL,
    });
    return stored.map((each) => accountOf(kind, each));
  };
  return [...(await read('role')), ...(await read('user'))];
}

async function compare(
  client: MongoClient,
  { from, rules, earlier }: UserSelection,
): Promise<Comparison<StoredAccount>> {
  const databases = new Set(from.filter(isWholeDatabase).map(databaseOf));
  return compareAccounts(earlier, await readAccounts(client), databases, rules);
}

const listed = ({ kind, name }: Account): ListedAccount => ({ kind, name });

export async function findMissingUsers(
  client: MongoClient,
  selection: UserSelection,
): Promise<Pick<OmissionLists, 'missingUsers' | 'notes'>> {
  const { restorable, refused, notes } = await compare(client, selection);
  return { missingUsers: [...restorable.map(listed), ...refused], notes };
}

/** No user management command accepts stored credentials. An insert keeps them, and cannot overwrite an existing account. */
async function insert(client: MongoClient, collection: string, documents: readonly Buffer[]): Promise<void> {
  // The log of slow operations shows the document of an insert that has only one, so the first is sent twice.
  const batch = [...documents, ...documents.slice(0, 1)];
  const reply = await write(client.db('admin'), { insert: collection, ordered: false, ...insertOf(batch) });
  for (const error of reply['writeErrors'] ?? [])
    if (error.code !== DUPLICATE_KEY) throw new MongoServerError(error);
}

export async function restoreUsers(
  live: Live,
  signal: AbortSignal,
  selection: UserSelection,
): Promise<Omit<OmissionLists, 'ttls'>> {
  const { restorable, refused, notes } = await retried(live, signal, (client) => compare(client, selection));
  await retried(live, signal, async (client) => {
    for (const [kind, accounts] of Map.groupBy(restorable, (account) => account.kind))
      for (let start = 0; start < accounts.length; start += BATCH_SIZE) {
        const documents = accounts.slice(start, start + BATCH_SIZE).map(({ document }) => document);
        await insert(client, COLLECTIONS[kind], documents);
      }
    await client.db('admin').command({ invalidateUserCache: 1 });
  });
  return { missingUsers: refused, restoredUsers: restorable.map(listed), notes };
}
