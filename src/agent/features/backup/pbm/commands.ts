/**
 * The member commands on PBM's control collections.
 *
 * They set aside the PBM configuration of an adopted replica set, and put it back. The copy stays in the replica set, so its
 * storage credentials go nowhere else. Documents are copied, because a point-in-time restore would replay a rename.
 */
import type { Collection, Db, Document, MongoClient } from 'mongodb';
import { foreignPbmAgents, readExistingPbm } from '../../../../backup/pbm/existing.ts';
import { isStale } from '../../../../backup/pbm/metadata.ts';
import { SECOND } from '../../../../base/units.ts';
import { LOCAL, NAMESPACE_NOT_FOUND, unless } from '../../../../driver/command.ts';
import type { BackupDatabaseCommand } from '../../../../protocol/backups.ts';
import type { CommandOf, CommandOutcome } from '../../../../protocol/goalConfig.ts';
import { PBM_AGENTS_FOREIGN, PBM_CONFIG_EXISTS } from '../../../../protocol/pbm/commands.ts';
import {
  admin,
  type CommandContext,
  type Connection,
  done,
  notPrimary,
} from '../../../core/database/commandContext.ts';
import { internalLogin } from '../../../core/database/mongo.ts';
import { refused } from '../../../core/database/refusals.ts';

/** The logins of Belay's pbm-agents in an adopted replica set. */
export const ADOPTED_PBM_USER = /^belay-/;

const SAVED = 'belaySavedPbm';
/** A change of the storage replaces the documents of these collections. */
const REPLACED = ['pbmConfig', 'pbmBackups', 'pbmPITRChunks', 'pbmRestores'];
/** The state of running agents. New agents would wait minutes for the former ones, or join their nomination. */
const TRANSIENT = ['pbmAgents', 'pbmLock', 'pbmLockOp', 'pbmPITR'];
const LOGS = ['pbmCmd', 'pbmLog', 'pbmOpLog'];
const MAJORITY = { writeConcern: { w: 'majority', wtimeoutMS: 10 * SECOND } } as const;
/** Without a time limit. */
const UNTIL_MAJORITY = { writeConcern: { w: 'majority' } } as const;
const BATCH = 1000;

/** Written after the copies, so they are complete while it exists. */
interface Claim {
  readonly _id: string;
  /** PBM's collections that the replica set had. */
  readonly collections: readonly string[];
}

const claims = (db: Db): Collection<Claim> => db.collection<Claim>(SAVED, LOCAL);

async function pbmCollections(db: Db): Promise<readonly string[]> {
  const filter = { name: { $in: [...REPLACED, ...TRANSIENT, ...LOGS] } };
  return (await db.listCollections(filter, { nameOnly: true }).toArray()).map(({ name }) => name);
}

async function copy(
  { signal }: Connection,
  db: Db,
  [from, filter]: readonly [collection: string, filter: Document],
  to: string,
  convert: (document: Document) => Document,
): Promise<void> {
  const cursor = db.collection(from, LOCAL).find(filter, { promoteValues: false, batchSize: BATCH });
  while (await cursor.hasNext()) {
    signal.throwIfAborted();
    await db.collection(to).insertMany(cursor.readBufferedDocuments().map(convert), MAJORITY);
  }
}

async function clear(db: Db, collections: readonly string[]): Promise<void> {
  for (const collection of collections) await db.collection(collection).deleteMany({}, MAJORITY);
}

/** One of the owner's agents still works with Belay's storage, and would add its files to the owner's catalog. */
async function isBusy(db: Db): Promise<boolean> {
  if ((await foreignPbmAgents(db.client, ADOPTED_PBM_USER)).length === 0) return false;
  const { lastWrite } = await db.command({ hello: 1 });
  const locks = await Promise.all(
    ['pbmLock', 'pbmLockOp'].map((name) => db.collection(name, LOCAL).find().toArray()),
  );
  return locks.flat().some(({ hb }) => !isStale(hb, lastWrite.opTime.ts.t));
}

async function claimPbm(
  context: CommandContext,
  { owner, replace }: CommandOf<'claimPbm'>,
): Promise<CommandOutcome> {
  const elsewhere = await notPrimary(context);
  if (elsewhere) return elsewhere;
  const db = admin(context, internalLogin(context.config));
  const claimed = (await claims(db).findOne({ _id: owner })) !== null;
  const existing = await readExistingPbm(db.client);
  if (existing !== null && !replace && !claimed) return refused(0, PBM_CONFIG_EXISTS, existing.storage);
  const foreign = await foreignPbmAgents(db.client, ADOPTED_PBM_USER);
  if (foreign.length > 0)
    return { ...refused(0, PBM_AGENTS_FOREIGN, foreign.join(', ')), class: 'transient' };
  if (!claimed) {
    await db.collection(SAVED).deleteMany({ owner }, MAJORITY);
    for (const collection of REPLACED)
      await copy(context, db, [collection, {}], SAVED, (document) => ({ owner, collection, document }));
    await claims(db).insertOne({ _id: owner, collections: await pbmCollections(db) }, MAJORITY);
  }
  await clear(db, [...REPLACED, ...TRANSIENT]);
  return done();
}

/** Belay's pbm-agents must be unable to log in. */
export async function returnPbm(
  context: Connection,
  { as, owner }: CommandOf<'returnPbm'>,
): Promise<CommandOutcome> {
  const elsewhere = await notPrimary(context);
  if (elsewhere) return elsewhere;
  const db = admin(context, as);
  const claim = await claims(db).findOne({ _id: owner });
  if (claim !== null) {
    // Without a configuration, pbm-agents stop saving the oplog. So it is removed first, and put back last.
    await clear(db, ['pbmConfig']);
    if (await isBusy(db))
      return {
        ...refused(0, PBM_AGENTS_FOREIGN, 'a pbm-agent is still finishing its job'),
        class: 'transient',
      };
    await clear(db, [...REPLACED, ...TRANSIENT]);
    for (const name of await pbmCollections(db))
      if (!claim.collections.includes(name)) await db.collection(name).drop(MAJORITY);
    for (const collection of REPLACED.toReversed())
      await copy(context, db, [SAVED, { owner, collection }], collection, (saved) => saved['document']);
    await claims(db).deleteOne({ _id: owner }, MAJORITY);
  }
  await db.collection(SAVED).deleteMany({ owner }, MAJORITY);
  if ((await claims(db).findOne()) === null)
    await unless([NAMESPACE_NOT_FOUND], db.command({ drop: SAVED, ...UNTIL_MAJORITY }));
  return done();
}

export function runPbmCommand(
  context: CommandContext,
  command: BackupDatabaseCommand,
): Promise<CommandOutcome> {
  switch (command.kind) {
    case 'claimPbm':
      return claimPbm(context, command);
    case 'returnPbm':
      return returnPbm(context, command);
    case 'clearPbmConfig':
      return clearConfig(context, command.sameData);
  }
}

/** Removes PBM's configuration and catalog. PBM cannot unset its storage, and keeps the keys in both in clear text. */
async function clearConfig(context: CommandContext, sameData = false): Promise<CommandOutcome> {
  const db = admin(context, internalLogin(context.config));
  // In the oplog, deleting the config marks the return to other data, and dropping it does not.
  if (sameData) await unless([NAMESPACE_NOT_FOUND], db.command({ drop: 'pbmConfig', ...UNTIL_MAJORITY }));
  for (const name of ['pbmConfig', 'pbmBackups', 'pbmPITRChunks', 'pbmLock', 'pbmLockOp'])
    await db.collection(name).deleteMany({}, UNTIL_MAJORITY);
  await removeKeysFromQueue(db);
  return done();
}

/** PBM's queue keeps old commands, and the command that adds a profile has the profile's storage. */
export async function removeKeysFromQueue(admin: Db): Promise<void> {
  const $or = ['s3', 'minio'].map((client) => ({
    [`profile.storage.${client}.credentials.secret-access-key`]: { $gt: '' },
  }));
  await admin.collection('pbmCmd').deleteMany({ $or }, MAJORITY);
}

/** Drops PBM's collections from restored data. They would have PBM save this database's oplog among the source's. */
export async function dropPbmCollections(client: MongoClient): Promise<void> {
  const db = client.db('admin');
  for (const { name } of await db.listCollections({ name: /^pbm/ }, { nameOnly: true }).toArray())
    await db.dropCollection(name);
}
