/**
 * The gate is a document in the target that says whether it may still be copied into. It is sealed before the write
 * block is lifted and never unsealed, so no state of the control plane can start a copy into a database that serves.
 */

import { randomUUID } from 'node:crypto';
import type { Collection, MongoClient } from 'mongodb';
import { BelayError } from '../../../base/error.ts';
import { formatList, MINUTE } from '../../../base/units.ts';
import { codeOf, DUPLICATE_KEY } from '../../../driver/command.ts';
import { applicationDatabases, TRIAL_DATABASE } from '../../../migration/catalog/databases.ts';
import type { FeedPosition, WriteMark } from '../../../migration/feed/types.ts';
import { removeCheckpoint } from '../../../migration/target/checkpoint.ts';
import { selectionOf, WITHHELD_ROLES } from '../../../model/kinds/migration.ts';
import type { CutoverRecord, MigrationJob } from '../../../protocol/migration.ts';
import { MAJORITY, type Target } from './target.ts';

const GATE = { _id: 'gate' } as const;
const UNSEALED = { ...GATE, seal: { $exists: false } } as const;
const WRITE = { writeConcern: { w: 'majority', wtimeoutMS: MINUTE } } as const;

export interface Seal {
  readonly cutover: CutoverRecord;
  /** The late writes have been counted up to here. Null until the source answers after a forced cutover. */
  readonly mark: WriteMark | null;
  /** While `mark` is null, the position after which the copy lacks the source's changes. */
  readonly copiedUntil?: FeedPosition | undefined;
}

interface Gate {
  readonly _id: string;
  /** Identifies the latest run. */
  readonly owner?: string;
  /** The write block has been set. If it is gone nevertheless, applications may have written. */
  readonly blocked?: true;
  /** The databases that are copied. Null while the data is being deleted. */
  readonly selection?: string | null;
  /** The RestartMigration operations that have been carried out. */
  readonly restarts?: string[];
  /** A `Seal` as JSON, because a mark has namespaces as keys. */
  readonly seal?: string;
  /** The write block has been lifted. A later one belongs to a restore. */
  readonly opened?: true;
}

const gates = (client: MongoClient): Collection<Gate> => client.db('admin').collection('belayMigrationGate');

/** A seal counts even before a majority has it. */
const readGate = (client: MongoClient): Promise<Gate | null> => gates(client).findOne(GATE);

export async function readSeal(client: MongoClient): Promise<Seal | null> {
  const seal = (await readGate(client))?.seal;
  return seal === undefined ? null : JSON.parse(seal);
}

/** Whether a migration has copied into this data. False after a restore from another database. */
export const hasCopy = async (client: MongoClient): Promise<boolean> =>
  (await readGate(client))?.blocked === true;

const superseded = (): BelayError =>
  new BelayError('MigrationSuperseded', 'another run of the migration has taken over');

/** A router reads the config servers' record, which is written after those of the shards. */
async function isBlocked(client: MongoClient): Promise<boolean> {
  const sections = client.db('config').collection('user_writes_critical_sections');
  return (await sections.findOne({ blockUserWrites: true })) !== null;
}

async function setWriteBlock(client: MongoClient, global: boolean): Promise<void> {
  await client.db('admin').command({ setUserWriteBlockMode: 1, global });
  if ((await isBlocked(client)) !== global)
    throw new BelayError('MigrationInterrupted', `the write block is not ${global ? 'on' : 'off'} yet`);
}

export async function confirmWriteBlock(client: MongoClient): Promise<void> {
  if (await isBlocked(client)) return;
  throw new BelayError(
    'WritesUnblocked',
    'the write block was lifted before the cutover, so applications may have written; nothing more is copied',
    { fix: 'if none has, run db.adminCommand({setUserWriteBlockMode: 1, global: true}) as the user backup' },
  );
}

/** A run's right to write to the target. */
export interface Claim {
  readonly client: MongoClient;
  readonly owner: string;
}

/** Stops earlier runs. Every change of data uses the claim's client, whose user the next run or the cutover drops. */
export async function claimTarget(target: Target): Promise<Claim> {
  const claim = { client: await target.takeOver(), owner: randomUUID() };
  try {
    await gates(target.client).updateOne(
      UNSEALED,
      { $set: { owner: claim.owner } },
      { ...WRITE, upsert: true },
    );
    return claim;
  } catch (error) {
    if (codeOf(error) !== DUPLICATE_KEY) throw error;
    await target.revoke();
    throw superseded();
  }
}

async function updateGate({ client, owner }: Claim, change: Omit<Gate, '_id'>): Promise<void> {
  const { matchedCount } = await gates(client).updateOne({ ...UNSEALED, owner }, { $set: change }, WRITE);
  if (matchedCount === 0) throw superseded();
}

/** Blocks the writes of applications, and deletes a copy that must start again. */
export async function prepareTarget(
  claim: Claim,
  { include, exclude, restart }: MigrationJob,
): Promise<void> {
  const { client } = claim;
  const { blocked, selection: previous, restarts = [] } = (await readGate(client)) ?? {};
  if (blocked) await confirmWriteBlock(client);
  else await blockEmptyTarget(claim);
  // A user that Belay 0.5.0 created still has these roles.
  const roles = WITHHELD_ROLES.databaseAdmin;
  await client.db('admin').command({ revokeRolesFromUser: 'databaseAdmin', roles, ...MAJORITY });
  const selection = JSON.stringify(selectionOf({ includeDatabases: include, excludeDatabases: exclude }));
  const newRestarts = restart === undefined || restarts.includes(restart) ? [] : [restart];
  // The copy itself adds and drops the databases of another selection.
  if (typeof previous !== 'string' || newRestarts.length > 0) {
    await updateGate(claim, { selection: null });
    await removeCheckpoint(client);
    for (const name of await applicationDatabases(client))
      await client.db(name).command({ dropDatabase: 1, ...MAJORITY });
  }
  await updateGate(claim, { selection, restarts: [...restarts, ...newRestarts] });
}

/** Checks for data before the block, so that a database in use is not blocked, and after it, because it could be written until then. */
async function blockEmptyTarget(claim: Claim): Promise<void> {
  await refuseData(claim.client);
  await setWriteBlock(claim.client, true);
  await refuseData(claim.client);
  await updateGate(claim, { blocked: true });
}

async function refuseData(client: MongoClient): Promise<void> {
  const databases = await applicationDatabases(client);
  if (databases.length === 0) return;
  const message = `the database has data that the migration has not copied, in ${formatList(databases)}; nothing is copied into it`;
  throw new BelayError('TargetInUse', message, { fix: 'drop that data, or migrate into a new database' });
}

/** Records the cutover. From then on, no run can copy into the target. */
export const sealTarget = (claim: Claim, seal: Seal): Promise<void> =>
  updateGate(claim, { seal: JSON.stringify(seal) });

export async function saveSeal(client: MongoClient, seal: Seal): Promise<void> {
  await gates(client).updateOne(GATE, { $set: { seal: JSON.stringify(seal) } }, { ...WRITE, upsert: true });
}

/** Lets applications write to a sealed target. It can be repeated. */
export async function openTarget(target: Target): Promise<void> {
  const { client } = target;
  const gate = await readGate(client);
  if (gate?.seal === undefined) throw superseded();
  if (gate.opened) return;
  await target.revoke();
  for (const [user, roles] of Object.entries(WITHHELD_ROLES)) await target.grantRoles(user, roles);
  if (gate.blocked) await setWriteBlock(client, false);
  await client.db(TRIAL_DATABASE).command({ dropDatabase: 1, ...MAJORITY });
  await removeCheckpoint(client);
  await gates(client).updateOne(GATE, { $set: { opened: true } }, WRITE);
}
