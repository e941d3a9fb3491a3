/**
 * The restore of a collection of 20 MiB from a database of BELAY_BENCH_MEGABYTES (2048), against one from a tenth of that size.
 * It compares the proofs of their snapshots in the same way. A proxy counts the bytes that the S3 storage sends.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Collection } from 'mongodb';
import { type Bytes, MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { applyS3Storage, Backups } from '../test/support/backups.ts';
import { untilSaved } from '../test/support/comparison/restores.ts';
import { type CountingProxy, startCountingProxy } from '../test/support/countingProxy.ts';
import { Database, type Fields } from '../test/support/database.ts';
import { range, restoreDocument } from '../test/support/restores.ts';
import { startS3 } from '../test/support/s3.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { ENCRYPTION } from '../test/support/snapshots.ts';
import type { Stack } from '../test/support/stack.ts';
import { ONE_MEMBER } from './build.part.ts';
import { type BenchResult, compared, cpuMillisWithChildren, load, median, until } from './lib.ts';
import { MEGABYTES, MONGOD, nextSecond, note, type Order, Orders } from './snapshot.part.ts';

export const name = 'collection-restore';

/** 20 MiB of the documents of `Orders`. */
const ORDERS = 40_960;
const LATER_ORDERS = 100;
const FILLER_BYTES: Bytes = 64 * 1024;
const ROUNDS = 3;

interface Cost {
  readonly millis: readonly Millis[];
  /** The most that one restore has read. */
  readonly readBytes: Bytes;
  /** On the storage. */
  readonly snapshotBytes: Bytes;
  readonly message: string;
  /** Of the agent and the programs that it ran, without the member. */
  readonly snapshotCpu: Millis;
  readonly proof: { readonly cpu: Millis; readonly readBytes: Bytes; readonly message: string };
}

/** Without a period, a read-back follows each proof, and the proxy would count its bytes too. */
const policyWith = (proof: Fields): Fields =>
  windowPolicy('s3', { archiveInterval: '2s', proof: { readBackPeriod: '365d', ...proof } });
const agentCpu = ({ agents }: Stack): Millis => cpuMillisWithChildren(agents.get('local')?.pid ?? 0);

/** Each round has another limit, which makes a proof due. Returns the medians. */
async function measureProofs(database: Database, proxy: CountingProxy): Promise<Cost['proof']> {
  const { stack } = database;
  const rounds: Cost['proof'][] = [];
  for (const round of range(ROUNDS)) {
    const [cpu, sent, started] = [agentCpu(stack), proxy.sentBytes(), Date.now()];
    await database.apply(policyWith({ maxDownload: `${1024 + round}Mi` }));
    const { proof } = await new Backups(database).untilSummary(
      ({ proof }) => Date.parse(proof?.lastProven?.at ?? '') > started,
    );
    if (proof?.state !== 'Proven') throw new Error(`the proof: ${proof?.message}`);
    rounds.push({ cpu: agentCpu(stack) - cpu, readBytes: proxy.sentBytes() - sent, message: proof.message });
    note(JSON.stringify(rounds.at(-1)));
  }
  await database.apply(policyWith({ enabled: false }));
  const [cpu, readBytes] = [rounds.map((each) => each.cpu), rounds.map((each) => each.readBytes)];
  return { cpu: median(cpu), readBytes: median(readBytes), message: rounds[0]?.message ?? '' };
}

/** Large documents fill the database faster, and a snapshot copies files whatever is in them. */
export async function fill(collection: Collection, megabytes: number): Promise<void> {
  for (let done = 0; done < megabytes; done += 4)
    await collection.insertMany(
      range(Math.ceil((Math.min(4, megabytes - done) * MIB) / FILLER_BYTES)).map(() => ({
        data: randomBytes(FILLER_BYTES),
      })),
      { writeConcern: { w: 1 } },
    );
}

/** Runs the Restore `copy`, and returns the message of its result. */
export async function restore(database: Database, copy: string, spec: Fields): Promise<string> {
  const { stack } = database;
  await stack.apply(restoreDocument(database, copy, spec));
  let status: Readonly<Record<string, unknown>> = {};
  const hasEnded = async (): Promise<boolean> => {
    status = (await stack.object('restores', copy))?.status ?? {};
    return status['finishedAt'] !== undefined;
  };
  await until(`the end of restore ${copy}`, hasEnded, stack.patience, 100);
  if (status['state'] !== 'Succeeded') throw new Error(`restore ${copy}: ${status['message']}`);
  return String(status['message']);
}

async function measure(stack: Stack, proxy: CountingProxy, label: string, megabytes: number): Promise<Cost> {
  const database = await Database.create(stack, label, { ...ONE_MEMBER, ...MONGOD });
  return database.withClient(async (client) => {
    const shop = client.db('shop');
    const orders = new Orders(shop.collection<Order>('orders'));
    await orders.fillTo(ORDERS);
    await fill(shop.collection('others'), megabytes - 20);
    note(`filled ${megabytes} MiB`);
    const cpuBefore = agentCpu(stack);
    await database.apply(policyWith({ enabled: false }));
    const backup = await nextBackup(database);
    const snapshotCpu = agentCpu(stack) - cpuBefore;
    const { sizeBytes: snapshotBytes = 0 } = await new Backups(database).finished(backup);
    await orders.append(LATER_ORDERS);
    const time = new Date(nextSecond()).toISOString().replace('.000', '');
    await untilSaved(database, backup, time);
    execFileSync('sync');
    note(`took a snapshot of ${Math.round(snapshotBytes / MIB)} MiB`);
    const proof = await measureProofs(database, proxy);
    const millis: Millis[] = [];
    let [readBytes, message] = [0, ''];
    for (const round of range(ROUNDS)) {
      const copy = `${label}-${round}`;
      const [started, sent] = [performance.now(), proxy.sentBytes()];
      message = await restore(database, copy, {
        backup,
        pointInTime: time,
        namespaces: ['shop.orders'],
        restoreAs: `shop.${copy}`,
      });
      millis.push(Math.round(performance.now() - started));
      readBytes = Math.max(readBytes, proxy.sentBytes() - sent);
      const count = await shop.collection(copy).countDocuments();
      if (count !== orders.count) throw new Error(`restored ${count} of ${orders.count} documents`);
      note(`${millis.at(-1)} ms, ${proxy.sentBytes() - sent} bytes: ${message}`);
    }
    return { millis, readBytes, snapshotBytes, message, snapshotCpu, proof };
  }, 'databaseAdmin');
}

export async function* run(): AsyncGenerator<BenchResult> {
  const [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  const proxy = await startCountingProxy(s3);
  stack.patience = 20 * MINUTE;
  try {
    await applyS3Storage(stack, s3, 's3', { ...ENCRYPTION, endpointUrl: proxy.endpointUrl });
    const small = await measure(stack, proxy, 'small', Math.round(MEGABYTES / 10.24));
    const large = await measure(stack, proxy, 'large', MEGABYTES);
    const [seconds = 0, baseline = 0] = [large, small].map(({ millis }) => median(millis) / SECOND);
    yield compared(`${name}: from ${MEGABYTES} MiB, against a tenth`, seconds, 's', baseline, {
      ratioAtMost: 1.3,
      detail: { large: large.millis, small: small.millis, load: load() },
    });
    yield compared(
      `${name}: read, against the snapshot`,
      large.readBytes / MIB,
      'MiB',
      large.snapshotBytes / MIB,
      {
        ratioAtMost: 0.05,
        detail: { message: large.message },
      },
    );
    const { cpu, readBytes, message } = large.proof;
    const proofs = `${name}: proof of ${MEGABYTES} MiB`;
    yield compared(`${proofs}, CPU against a tenth`, cpu, 'ms', small.proof.cpu, {
      ratioAtMost: 1.3,
      detail: { message },
    });
    yield compared(`${proofs}, read against a tenth`, readBytes / MIB, 'MiB', small.proof.readBytes / MIB, {
      ratioAtMost: 1.3,
    });
    yield compared(`${proofs}, CPU against its first snapshot`, cpu, 'ms', large.snapshotCpu, {
      ratioAtMost: 0.25,
    });
  } finally {
    await stack.stop();
    proxy.close();
    await s3.close();
  }
}
