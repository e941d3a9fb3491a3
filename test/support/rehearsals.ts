/** A workload for rehearsals, and what one must not leave behind. */
import { globSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Db, Document } from 'mongodb';
import type { RehearsalStatus } from '../../src/model/kinds/rehearsal.ts';
import type { Database } from './database.ts';
import { commandOf, type Stack } from './stack.ts';

/** It is in the queries, and not in the data. */
export const CANARY = 'canary-4f1d9c';

export async function fillShop(shop: Db): Promise<void> {
  const orders = Array.from({ length: 5000 }, (_, n) => ({
    _id: n as never,
    customer: n % 500,
    status: `s${n % 100}`,
    at: new Date(n * 1000),
  }));
  await shop.collection('orders').insertMany(orders);
  await shop.collection('orders').createIndex({ status: 1 });
}

const pipeline = (n: number): Document[] => [
  { $match: { _id: n, note: { $ne: CANARY } } },
  // MongoDB 8.0 omits the final Z.
  { $project: { at: { $dateToString: { date: '$at', timezone: 'Europe/Paris' } } } },
];

/** Runs queries until `work` has ended. The update changes nothing. */
export async function underQueries<T>(shop: Db, work: () => Promise<T>): Promise<T> {
  const orders = shop.collection('orders');
  let running = true;
  const queries = (async (): Promise<void> => {
    for (let n = 0; running; n = (n + 1) % 100) {
      await Promise.allSettled([
        orders.find({ customer: n, note: { $ne: CANARY } }).toArray(),
        orders
          .find({ status: `s${n}`, note: { $ne: CANARY } }, { readPreference: 'secondaryPreferred' })
          .toArray(),
        orders.aggregate(pipeline(n)).toArray(),
        orders.updateOne({ _id: n as never, note: { $ne: CANARY } }, { $max: { customer: 0 } }),
      ]);
      await sleep(200);
    }
  })();
  try {
    return await work();
  } finally {
    running = false;
    await queries;
  }
}

export const rehearsalStatus = async (stack: Stack, name: string): Promise<Partial<RehearsalStatus>> =>
  (await stack.object('rehearsals', name))?.status ?? {};

export const jobDirectories = (stack: Stack): readonly string[] =>
  globSync(`${stack.dir}/agent-*/volumes/*/recovery/*`);

/** The command lines of the temporary servers and of restic. */
export const jobProcesses = (stack: Stack): readonly string[] =>
  readdirSync('/proc')
    .map((pid) => commandOf(Number(pid)).join(' '))
    .filter((command) => command.includes(stack.dir) && command.includes('/recovery/'));

/** For each member, the profiler's level and whether it has a filter or samples. */
export async function profilers(db: Database, except = ''): Promise<readonly string[]> {
  const login = await db.login('databaseAdmin');
  const members = (await db.members()).filter(({ name }) => name !== except);
  return Promise.all(
    members.map(async (member) => {
      const { was, filter } = await db.commandOn(member, { profile: -1 }, login, 'shop');
      const { cursor } = await db.commandOn(
        member,
        { find: 'system.profile', batchSize: 10_000 },
        login,
        'shop',
      );
      const samples = JSON.stringify(cursor.firstBatch).includes(CANARY);
      return `${was}${filter ? ' filter' : ''}${samples ? ' samples' : ''}`;
    }),
  );
}

export const filesWithCanary = (...patterns: readonly string[]): readonly string[] =>
  globSync([...patterns]).filter(
    (file) => statSync(file, { throwIfNoEntry: false })?.isFile() && readFileSync(file).includes(CANARY),
  );
