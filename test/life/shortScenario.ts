/** The short scenario of one configuration: a single member gets writes, a snapshot and more writes, and is then restored. */
import { BSON, type Document, type MongoClient } from 'mongodb';
import { makeRng, type Rng } from '../../src/base/rng.ts';
import { MIB, MINUTE } from '../../src/base/units.ts';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import { OPERATIONS } from '../../src/selftest/operations.ts';
import { differences, type RecordedState } from '../../src/selftest/state.ts';
import { type Moment, Workload } from '../../src/selftest/workload.ts';
import { documentOf } from '../support/backups.ts';
import { stateOf } from '../support/comparison/restores.ts';
import { Database } from '../support/database.ts';
import { resticEnvironment } from '../support/restic.ts';
import { restoreDocument, untilRestore } from '../support/restores.ts';
import { applyPassword, ENCRYPTION } from '../support/snapshots.ts';
import { Stack } from '../support/stack.ts';
import type { Configuration } from './configuration.ts';
import { checkFallback } from './judge/selective.ts';
import { Refusal, Violation } from './judge/violation.ts';

const OPERATIONS_PER_RUN = 14;
const OPERATIONS_BEFORE_SNAPSHOT = 4;
const BACKUP = { storage: 'disk', recoveryWindow: '1d', archiveInterval: '2s' };
/** MongoDB lets a stored document have this many levels fewer than `maxBSONDepth`. */
const RESERVED_DEPTH = 20;
/** The database of the documents at the server's limits. */
const LIMITS = 'limits';

/** One control plane and one agent, for any number of configurations. */
export async function startInstallation(executable: string): Promise<Stack> {
  const stack = await Stack.start({ executable, env: await resticEnvironment() });
  stack.patience = 6 * MINUTE;
  try {
    await applyPassword(stack);
    const storage = { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION };
    await stack.apply(documentOf('BackupStorage', 'disk', storage));
    return stack;
  } catch (error) {
    await stack.stop();
    throw error;
  }
}

const nested = (levels: number): Document => (levels === 1 ? { end: true } : { a: nested(levels - 1) });

/** Writes the deepest document that the server accepts, alone and in a transaction. */
async function writeDeepest(client: MongoClient, { options }: Configuration): Promise<void> {
  const levels = Number(options['setParameter.maxBSONDepth'] ?? 200) - RESERVED_DEPTH;
  const documents = client.db(LIMITS).collection('documents');
  await documents.insertOne(nested(levels));
  await client.withSession((session) =>
    session.withTransaction(() => documents.insertMany([nested(levels), nested(levels)], { session })),
  );
}

/** Its oplog entry is larger than any document. */
async function writeLargest(client: MongoClient): Promise<void> {
  const empty = { _id: 'largest', text: '' };
  const text = 'x'.repeat(16 * MIB - BSON.calculateObjectSize(empty));
  await client.db(LIMITS).command({ insert: 'documents', documents: [{ ...empty, text }] });
}

async function untilCreated(db: Database): Promise<void> {
  await db.apply({}).catch((error: Error & { code?: string }) => {
    throw error.code === 'Invalid' ? new Refusal(JSON.stringify(error)) : error;
  });
  await db.stack.until(async () => {
    const { phase, message } = await db.status();
    if (phase === 'Failed') throw new Refusal(message);
    return phase === 'Ready';
  }, `${db.name} is Ready`);
}

/** Waits until the status offers a time from `time` on, and returns the newest snapshot's name. */
async function untilOffered(db: Database, time: number): Promise<string> {
  let status = await db.status();
  const isOffered = async (): Promise<boolean> => {
    status = await db.status();
    return status.backup?.restorable?.some(({ to }) => Date.parse(to) >= time) === true;
  };
  await db.stack.until(isOffered, 'a restorable range').catch(() => {
    const condition = status.conditions?.find(({ type }) => type === 'BackupReady');
    if (condition?.status === 'False') throw new Refusal(`${condition.reason}: ${condition.message}`);
    throw new Violation('Protected or told', `no range is offered: ${JSON.stringify(status.backup)}`);
  });
  return status.backup?.lastSuccessful?.name ?? '';
}

/** Turns on backups midway, so that the first snapshot has data. Returns the moment after the last write. */
async function writeAroundSnapshot(db: Database, configuration: Configuration, rng: Rng): Promise<Moment> {
  const ranked = Object.entries(OPERATIONS).map((entry) => ({ entry, rank: rng.fork(entry[0]).next() }));
  const chosen = ranked.sort((a, b) => a.rank - b.rank).slice(0, OPERATIONS_PER_RUN);
  return db.withClient(async (client) => {
    const operations = Object.fromEntries(chosen.map(({ entry }) => entry));
    const workload = new Workload(client, configuration.seed, operations);
    await writeDeepest(client, configuration);
    await workload.round(async (done) => {
      if (done !== OPERATIONS_BEFORE_SNAPSHOT) return;
      await db.apply({ backup: BACKUP });
      await untilOffered(db, 0);
    });
    await writeDeepest(client, configuration);
    await writeLargest(client);
    const moment = await workload.moment();
    await client.db(LIMITS).collection('documents').insertOne({ isTooLate: true });
    return moment;
  }, 'backup');
}

async function restore(db: Database, name: string, spec: Document): Promise<string> {
  await db.stack.apply(restoreDocument(db, name, spec));
  const { state, message = '' } = await untilRestore(db.stack, name);
  if (state !== 'Succeeded') throw new Violation('Exact', `an offered restore failed: ${message}`);
  await db.ready();
  return message;
}

function requireEqual(what: string, expected: RecordedState, actual: RecordedState): void {
  const found = differences(expected, actual);
  if (found.length > 0) throw new Violation('Exact', `${what} differs: ${found.join('; ')}`);
}

type Check = (db: Database, backup: string, moment: Moment, configuration: Configuration) => Promise<void>;

const restoreInPlace: Check = async (db, backup, { time, state }) => {
  await restore(db, `${db.name}-restore`, { backup, pointInTime: time });
  requireEqual('the restored database', state, await stateOf(db));
};

const clone: Check = async (db, _backup, { time, state }) => {
  const copy = new Database(db.stack, `${db.name}-clone`, {});
  try {
    const args = [
      'restore',
      'clone',
      db.name,
      copy.name,
      '--time',
      time,
      '--members',
      '1',
      '--timeout',
      '6m',
    ];
    const { code, out, err } = await db.stack.belay(args);
    if (code !== 0) throw new Violation('Exact', `an offered clone failed: ${(out + err).slice(-900)}`);
    requireEqual('the clone', state, await stateOf(copy));
  } finally {
    await remove(copy);
  }
};

const restoreCollection: Check = async (db, backup, { time, state }, { version }) => {
  const [original, copy] = [`${LIMITS}.documents`, `${LIMITS}.copy`];
  const selection = { namespaces: [original], restoreAs: copy };
  const message = await restore(db, `${db.name}-collection`, { backup, pointInTime: time, ...selection });
  checkFallback(message, version);
  const documentsOf = (from: RecordedState, name: string) => ({ documents: from[`${name} documents`] ?? '' });
  requireEqual('the restored collection', documentsOf(state, original), documentsOf(await stateOf(db), copy));
};

const CHECKS: readonly Readonly<Record<string, Check>>[] = [
  { 'restore in place': restoreInPlace },
  { clone },
  { 'collection restore': restoreCollection, 'restore in place': restoreInPlace },
];

async function remove({ stack, name }: Database): Promise<void> {
  if ((await stack.object('mongodb', name)) === null) return;
  await stack.server.api.request('DELETE', `${objectPath('mongodb', 'default', name)}?acceptLoss=writes`);
  await stack.untilGone(name);
}

/** Returns what happened. Belay may refuse a configuration, or report that it has no backup, but an offered restore must be exact. */
export async function playConfiguration(stack: Stack, configuration: Configuration): Promise<string> {
  const { seed, version, options } = configuration;
  const rng = makeRng(seed).fork('short');
  const db = new Database(stack, `c${seed}`, {
    type: 'ReplicaSet',
    members: 1,
    version,
    maintenance: { interruption: 'Allowed' },
    additionalMongodConfig: options,
  });
  try {
    await untilCreated(db);
    const moment = await writeAroundSnapshot(db, configuration, rng.fork('writes'));
    const backup = await untilOffered(db, Date.parse(moment.time));
    const checks = rng.pick(CHECKS);
    for (const check of Object.values(checks)) await check(db, backup, moment, configuration);
    return `exact after a ${Object.keys(checks).join(' and a ')}`;
  } catch (error) {
    if (error instanceof Refusal) return `refused or reported: ${error.message}`;
    throw error;
  } finally {
    await remove(db);
  }
}
