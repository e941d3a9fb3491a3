/** The long-lived deployment as the source of a migration, with the busy workload. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { MongoClient } from 'mongodb';
import { expect } from 'vitest';
import { OPERATIONS, type Operation, type Operations } from '../../../src/selftest/operations.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import { BusyWorkload } from '../comparison/busy.ts';
import { SEED } from '../comparison/restores.ts';
import { age } from '../longLived/history.ts';
import { MEMBERS, mongodOptions, ROUTER_OPTIONS } from '../longLived/options.ts';
import { MONGODB_5 } from '../mongodb.ts';
import { PATIENCE } from '../stack.ts';
import { Source } from './source.ts';

/** Far from the serial numbers of the busy workload. */
const FIRST_SERIAL = 1_000_000;

/** MongoDB 5.0.3 crashes on some options of `collMod` that do not suit their target, so it gets only fixed ones. */
function operationsFor(version: string): Operations {
  if (version !== MONGODB_5) return OPERATIONS;
  const collMod: Operation = (t) =>
    t.run(
      { createIndexes: t.fresh, indexes: [{ name: 'n', key: { n: 1 } }] },
      { collMod: t.fresh, validator: { n: { $gte: 0 } }, index: { name: 'n', hidden: true } },
    );
  const others = Object.entries(OPERATIONS).filter(([label]) => !label.startsWith('collMod'));
  return { ...Object.fromEntries(others), collMod };
}

export interface BusySource {
  readonly source: Source;
  /** Has all privileges. */
  readonly client: MongoClient;
  readonly busy: BusyWorkload;
  /** Runs every command of the workload once, including those that rename, drop and alter collections. */
  everyOperation(): Promise<void>;
  /** Waits until the TTL monitors have deleted what has expired, after which a comparison does not depend on its time. */
  untilExpired(): Promise<void>;
  stop(): Promise<void>;
}

export async function startBusySource(
  version: string,
  topology: 'replicaSet' | 'sharded',
): Promise<BusySource> {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-options-'));
  const configArgs = (name: string, options: object): string[] => {
    writeFileSync(path.join(directory, name), JSON.stringify(options));
    return ['--config', path.join(directory, name)];
  };
  const source = await Source.start({
    version,
    topology,
    args: configArgs('mongod.conf', mongodOptions(version)),
    routerArgs: configArgs('mongos.conf', ROUTER_OPTIONS),
    memberConfig: MEMBERS[0]!,
  });
  const stop = (): Promise<void> => source.stop().finally(() => rmSync(directory, { recursive: true }));
  const expiryPasses = async (): Promise<number[]> =>
    (await source.onEveryMongod({ serverStatus: 1 })).map(({ metrics }) => Number(metrics.ttl.passes));
  try {
    const deployment = await source.deployment();
    const { client } = deployment;
    const busy = await BusyWorkload.create(client, SEED, topology === 'sharded' ? 's0' : undefined);
    await age(deployment);
    return {
      source,
      client,
      busy,
      stop,
      everyOperation: () => new Workload(client, SEED, operationsFor(version), FIRST_SERIAL).round(),
      untilExpired: async () => {
        const before = await expiryPasses();
        // A pass is counted when it begins.
        const hasPassed = async (): Promise<boolean> =>
          (await expiryPasses()).every((passes, index) => passes >= before[index]! + 2);
        await expect.poll(hasPassed, { timeout: PATIENCE, interval: 1_000 }).toBe(true);
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}
