/** Restores, clones and undoes with the command line, and keeps what it told the user. */
import { appendFileSync } from 'node:fs';
import type { RecordedState } from '../../../src/selftest/state.ts';
import { type Announced, type Comparison, unexplained } from '../comparison/compare.ts';
import { Database } from '../database.ts';
import { killHost, startHost } from '../hosts.ts';
import { untilRestore } from '../restores.ts';
import { nextBackup } from '../snapshotRestores.ts';
import type { Stack } from '../stack.ts';
import { dumpOf, type LongLived, type Method, SPECS } from './database.ts';
import { MEMBERS, OPLOG } from './options.ts';

export type Reports = Readonly<Record<string, string>>;

/** The exit code of a plan that destroys data. */
const DESTRUCTIVE = 10;

async function resultOf(stack: Stack, name: string, reports: Reports = {}): Promise<Reports> {
  const { state, message = '', warnings = [] } = await untilRestore(stack, name);
  const all = { ...reports, result: [message, ...warnings.map((each) => JSON.stringify(each))].join('\n') };
  appendFileSync(`${stack.dir}/reports.log`, `${name} ${state}\n${Object.values(all).join('\n')}\n\n`);
  if (state !== 'Succeeded') throw new Error(`restore ${name} ${state}: ${message}`);
  return all;
}

/** Plans and then runs `belay restore ARGS`. Throws unless it succeeds. */
export async function runRestore(stack: Stack, name: string, ...args: readonly string[]): Promise<Reports> {
  const { code, out, err } = await stack.belay(['restore', ...args, '--plan']);
  if (code !== 0 && code !== DESTRUCTIVE)
    throw new Error(`the plan of ${name} exited with ${code}:\n${out}${err}`);
  await stack.run('restore', ...args, '--name', name, '--yes', '--no-wait');
  return resultOf(stack, name, { plan: out + err });
}

/** Values that were set on the running members return to those of the spec. */
export const RESET_TO_SPEC: readonly Announced[] = [
  { keys: / oplog sizeMB$/, become: String(OPLOG.sizeMB), namedAs: /oplog ?size/i },
  { keys: / oplog minRetentionHours$/, become: String(OPLOG.minRetentionHours), namedAs: /retention/i },
  {
    keys: / parameter transactionLifetimeLimitSeconds$/,
    become: '60',
    namedAs: /transactionLifetimeLimitSeconds/,
  },
];

/** An option that a clone lacks, and the keys that then show the server's default. */
const lacking = (option: string, keys?: RegExp, become = ''): Announced[] => {
  const namedAs = new RegExp(option);
  return [
    { keys: new RegExp(` option \\S*${option}$`), become: {}, namedAs },
    ...(keys ? [{ keys, become, namedAs }] : []),
  ];
};

/** `belay restore clone` copies the options of the spec that do not depend on the host, and the oplog's values in effect. */
const NOT_COPIED: readonly Announced[] = [
  ...lacking('transactionLifetimeLimitSeconds', / parameter transactionLifetimeLimitSeconds$/, '60'),
  ...lacking('engineConfig.configString'),
  { keys: / replSetConfig priority$/, become: '1', namedAs: /priority/ },
  { keys: / replSetConfig hidden$/, become: 'false', namedAs: /hidden/ },
];

/** The dump as if the oplog's values in effect were those of the configuration file. */
const withEffectiveOplog = (state: RecordedState): RecordedState =>
  Object.fromEntries(
    Object.entries(state).map(([key, value]) => [
      key,
      state[
        key
          .replace(/option replication\.oplogSizeMB$/, 'oplog sizeMB')
          .replace(/option storage\.oplogMinRetentionHours$/, 'oplog minRetentionHours')
      ] ?? value,
    ]),
  );

/** Members without the source's tags satisfy neither mode. */
const WITHOUT_TAGS: readonly Announced[] = [
  { keys: / replSetConfig tags\./, become: {}, namedAs: /tags/ },
  { keys: / replSetConfig tags$/, become: '{}', namedAs: /tags/ },
  {
    keys: / (defaultRWConcern|ReadWriteConcernDefaults) defaultWriteConcern\.w$/,
    become: '"majority"',
    namedAs: /default write concern/,
  },
  { keys: / replSetConfig settings\.getLastErrorModes\.multiDC\./, become: {}, namedAs: /multiDC/ },
  { keys: / replSetConfig settings\.getLastErrorModes\.everyRack\./, become: {}, namedAs: /everyRack/ },
  { keys: / replSetConfig settings\.getLastErrorModes$/, become: '{}', namedAs: /multiDC/ },
];

/** The dump without the keys that match. */
export const without = (state: RecordedState, keys: RegExp): RecordedState =>
  Object.fromEntries(Object.entries(state).filter(([key]) => !keys.test(key)));

/** The settings that an existing database keeps, given its dump from before the restore. */
export function keptSettings(method: Method, before: RecordedState): Announced[] {
  const concerns = / (defaultRWConcern|ReadWriteConcernDefaults) default(Read|Write)Concern\./;
  const balancer = /^cfg config\.settings document (balancer (mode|stopped)|automerge enabled)$/;
  return [
    {
      keys: / replSetConfig settings\.catchUpTimeoutMillis$/,
      become: before,
      namedAs: /catchUpTimeoutMillis/,
    },
    { keys: balancer, become: before, namedAs: /balancer/ },
    ...(method === 'logical' ? [{ keys: concerns, become: before, namedAs: /concern/i }] : []),
  ];
}

/** Also checks that the application can log in. PBM stops the balancer while it takes the base backup that follows. */
export async function dumpAfterRestore(
  db: Database,
  restore: string,
  down?: readonly string[],
): Promise<RecordedState> {
  if (down === undefined) await db.ready();
  if ((await db.members({ role: 'router' })).length > 0)
    await nextBackup(db, Date.parse((await untilRestore(db.stack, restore)).finishedAt ?? '') - 1000);
  await db.withClient((client) => client.db('shop').collection('customers').findOne());
  return dumpOf(db, down);
}

/** Damages the database and runs `work`, which gets the labels of the members that stay down until it ends. */
export type Outage = <T>(work: (down?: readonly string[]) => Promise<T>) => Promise<T>;

/** Kills the agent and the mongod of the replica set's member with this index, and starts its host again afterwards. */
export const memberDown =
  (db: Database, index: number): Outage =>
  async (work) => {
    const name = `${db.name}-${index}`;
    const member = await db.member({ name });
    const { hostName = '' } = member;
    // A crash resets the estimated counts to the last checkpoint, which an undo would then return to.
    await db.commandOn(member, { fsync: 1 });
    await killHost(db.stack, hostName);
    try {
      await db.stack.until(
        async () =>
          (await db.member({ state: 'PRIMARY' })).name !== name && (await db.status()).phase !== 'Ready',
        `${name} is down`,
      );
      return await work([`rs-${index}`]);
    } finally {
      await startHost(db.stack, hostName);
    }
  };

/** Runs `belay restore ARGS`, and compares the result with `expected`: during an outage, and with all members up. */
async function compared(
  db: Database,
  name: string,
  args: readonly string[],
  expected: RecordedState,
  comparison: Comparison,
  outage?: Outage,
): Promise<{ reports: Reports; differences: readonly string[] }> {
  const differences: string[] = [];
  const restore = async (down?: readonly string[]): Promise<Reports> => {
    const reports = await runRestore(db.stack, name, ...args);
    if (down === undefined) return reports;
    const absent = new RegExp(`^(${down.join('|')}) `);
    const actual = without(await dumpAfterRestore(db, name, down), absent);
    const found = unexplained(without(expected, absent), actual, { reports, ...comparison });
    differences.push(...found.filter((line) => !absent.test(line)).map((line) => `without ${down}: ${line}`));
    return reports;
  };
  const reports = await (outage ? outage(restore) : restore());
  const kinds = outage ? ([...comparison.kinds, 'initialSync'] as const) : comparison.kinds;
  differences.push(
    ...unexplained(expected, await dumpAfterRestore(db, name), { reports, ...comparison, kinds }),
  );
  return { reports, differences };
}

export interface Restored {
  readonly name: string;
  readonly before: RecordedState;
  readonly reports: Reports;
  /** The differences that do not pass. */
  readonly differences: readonly string[];
}

/** Restores the fixture's time in place, and compares the result with the source at that time. */
export async function restoreToTime(
  fixture: LongLived,
  name: string,
  outage?: Outage,
  lostSet?: string,
): Promise<Restored> {
  const { db, method, backup, time, atTime } = fixture;
  const before = await dumpOf(db);
  const args = ['create', db.name, '--backup', backup, '--time', time];
  // A replica set without a running member cannot report its settings, and gets the backup's.
  const current = { ...atTime, ...without(before, new RegExp(`^${lostSet} `)) };
  const announced = [...RESET_TO_SPEC, ...keptSettings(method, lostSet ? current : before)];
  return {
    name,
    before,
    ...(await compared(db, name, args, atTime, { kinds: [method, 'same'], announced }, outage)),
  };
}

/** Undoes a restore, and returns the differences from the database before it. */
export async function undo(
  { db }: LongLived,
  { name, before, reports }: Restored,
  outage?: Outage,
): Promise<readonly string[]> {
  // These have the values of the spec since the restore, which has said so.
  const comparison = { kinds: ['undo'], announced: RESET_TO_SPEC, reports } as const;
  return (await compared(db, `undo-${name}`, ['undo', name], before, comparison, outage)).differences;
}

/** Waits for a clone that has been requested, dumps it and deletes it. */
async function dumpClone(
  stack: Stack,
  name: string,
  plan?: Reports,
  inspect?: (clone: Database) => Promise<void>,
): Promise<{ actual: RecordedState; reports: Reports }> {
  try {
    const uid = (await stack.object('mongodb', name))?.metadata.uid ?? '';
    const reports = await resultOf(stack, `${name}-clone-${uid.slice(0, 8)}`, plan);
    const clone = new Database(stack, name, {});
    await clone.ready();
    const actual = await dumpOf(clone);
    await inspect?.(clone);
    return { actual, reports };
  } finally {
    await stack.run('delete', 'mongodb', name, '--yes');
  }
}

/** Clones the fixture's time into a database with its spec, and returns the differences from the source at that time. */
export async function cloneWithSpec(
  fixture: LongLived,
  name: string,
  inspect?: (clone: Database) => Promise<void>,
): Promise<readonly string[]> {
  const { db, topology, method, backup, time, atTime } = fixture;
  const document = new Database(db.stack, name, SPECS[topology]).document({
    dataSource: { backup, pointInTime: time },
  });
  const { out, err } = await db.stack.belay(['plan', '-f', '-'], JSON.stringify(document));
  await db.stack.apply(document);
  const { actual, reports } = await dumpClone(db.stack, name, { plan: out + err }, inspect);
  return unexplained(atTime, actual, { kinds: [method, 'clone'], announced: RESET_TO_SPEC, reports });
}

/** The same with `belay restore clone`, which derives the spec from the backup. */
export async function cloneWithCommand(
  fixture: LongLived,
  name: string,
  members: number,
): Promise<readonly string[]> {
  const { db, topology, method, backup, time, atTime } = fixture;
  await db.stack.run(
    'restore',
    'clone',
    db.name,
    name,
    '--backup',
    backup,
    '--time',
    time,
    '--members',
    String(members),
    '--no-wait',
  );
  const { actual, reports } = await dumpClone(db.stack, name);
  const copiesTags = topology === 'ReplicaSet' && members === MEMBERS.length;
  // The command decides how many members and routers there are.
  const others = new RegExp(`^(rs-[${members}-9]|mongos-[1-9]) `);
  const announced = [...NOT_COPIED, ...(copiesTags ? [] : WITHOUT_TAGS)];
  return unexplained(without(withEffectiveOplog(atTime), others), without(actual, others), {
    kinds: [method, 'clone', 'derived'],
    announced,
    reports,
  });
}

/** Runs a drill, which must find the documents of the newest state. Returns its output, and how the source has changed. */
export async function drill({ db }: LongLived): Promise<{ output: string; differences: readonly string[] }> {
  const before = await dumpOf(db);
  const query = ['--collection', 'shop.customers', '--min-count', '1200'];
  const output = await db.stack.run('backup', 'drill', db.name, ...query);
  return { output, differences: unexplained(before, await dumpOf(db), { kinds: [] }) };
}
