/**
 * Takes over three members with BELAY_BENCH_MEGABYTES (1024) of incompressible data under a majority writer. The baseline is a
 * script that starts, adds and removes the same members in the same order, on an identical replica set.
 */
import { randomBytes } from 'node:crypto';
import type { Document, MongoClient } from 'mongodb';
import type { WriterReport } from '../src/selftest/writer.ts';
import { Adoption } from '../test/support/external/adoption.ts';
import { type ExternalMember, ExternalSet } from '../test/support/external/replicaSet.ts';
import { Stack } from '../test/support/stack.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, cpuMillis, load, none, say, sleep } from './lib.ts';

export const name = 'adopt';

const MEGABYTES = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 1024);
const DOCUMENT_BYTES = 16 * 1024;
const BATCH = 1024;

interface Timed extends WriterReport {
  readonly millis: number;
}

export async function run(): Promise<readonly BenchResult[]> {
  const script = await withSet(byScript);
  say(`script: ${Math.round(script.millis)} ms`);
  const belay = await withSet(byBelay);
  return [
    compared('adopt: duration', belay.millis, 'ms', script.millis, {
      ratioAtMost: 1.2,
      detail: { against: 'a script', megabytes: MEGABYTES, load: load() },
    }),
    none('adopt: acknowledged writes lost', belay.lost, {
      ...belay,
      scriptGapMillis: script.longestGapMillis,
    }),
  ];
}

async function withSet(work: (set: ExternalSet) => Promise<Timed>): Promise<Timed> {
  const set = await ExternalSet.start({ version: VERSION });
  try {
    const client = await set.connect();
    const collection = client.db('bulk').collection('data', { writeConcern: { w: 3 } });
    for (let bytes = 0; bytes < MEGABYTES * 2 ** 20; bytes += BATCH * DOCUMENT_BYTES)
      await collection.insertMany(
        Array.from({ length: BATCH }, () => ({ bytes: randomBytes(DOCUMENT_BYTES) })),
      );
    await client.close();
    for (const member of set.members) await set.commandOn(member, { fsync: 1 });
    return await work(set);
  } finally {
    await set.stop();
  }
}

async function timed(set: ExternalSet, work: () => Promise<void>): Promise<Timed> {
  const writer = await set.writer(20);
  try {
    const started = performance.now();
    await work();
    const millis = performance.now() - started;
    await writer.proceeds();
    return { millis, ...(await writer.stop()) };
  } finally {
    await writer.close();
  }
}

async function byBelay(set: ExternalSet): Promise<Timed> {
  const stack = await Stack.start();
  stack.patience = 30 * 60_000;
  try {
    const orders = new Adoption(stack, set, {
      version: VERSION,
      storage: { size: `${2 * MEGABYTES + 512}Mi` },
    });
    await orders.storeKey();
    const belay = [stack.server.process.pid, stack.agents.get('local')?.pid] as number[];
    const before = belay.map(cpuMillis);
    return await timed(set, async () => {
      await orders.apply({});
      await stack.until(async () => (await orders.progress())?.stage === 'AwaitingFinish', 'the takeover');
      say(
        `CPU of the control plane and agent: ${belay.map((pid, i) => cpuMillis(pid) - (before[i] ?? 0))} ms`,
      );
    });
  } finally {
    await stack.stop();
  }
}

async function byScript(set: ExternalSet): Promise<Timed> {
  const client = await set.connect();
  const [primary, ...secondaries] = set.members.map(({ host }) => host);
  const reconfigure = (change: (members: Document[]) => Document[]): Promise<void> =>
    reconfigureWith(client, change);
  const update = (host: string | undefined, fields: Document): Promise<void> =>
    reconfigure((members) => members.map((m) => (m['host'] === host ? { ...m, ...fields } : m)));
  const withoutVote = { votes: 0, priority: 0, hidden: true };
  try {
    return await timed(set, async () => {
      const added = await Promise.all([0, 1, 2].map(() => set.startSpare()));
      for (const [i, member] of added.entries()) {
        await reconfigure((members) => [...members, { _id: 10 + i, host: member.host, ...withoutVote }]);
        await untilSecondary(client, member);
      }
      for (const [i, { host }] of added.entries()) {
        await update(host, { votes: 1, priority: 1, hidden: false });
        if (i < secondaries.length) await update(secondaries[i], withoutVote);
      }
      await client.db('admin').command({ replSetStepDown: 20, secondaryCatchUpPeriodSecs: 10 });
      await client.db('live').collection('elected').insertOne({});
      await update(primary, withoutVote);
      await reconfigure((members) => members.filter((m) => !secondaries.includes(m['host'])));
    });
  } finally {
    await client.close();
  }
}

async function reconfigureWith(
  client: MongoClient,
  change: (members: Document[]) => Document[],
): Promise<void> {
  const admin = client.db('admin');
  const { config } = await admin.command({ replSetGetConfig: 1 });
  await admin.command({
    replSetReconfig: { ...config, version: config.version + 1, members: change(config.members) },
  });
}

async function untilSecondary(client: MongoClient, { host }: ExternalMember): Promise<void> {
  const isSecondary = (m: Document): boolean => m['name'] === host && m['stateStr'] === 'SECONDARY';
  while (!(await client.db('admin').command({ replSetGetStatus: 1 }))['members'].some(isSecondary))
    await sleep(200);
}
