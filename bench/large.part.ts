/** The data of the benchmark `large`, and what one of its steps costs. */
import { globSync, readFileSync } from 'node:fs';
import type { MongoClient } from 'mongodb';
import { attempt } from '../src/base/attempt.ts';
import { inLanes } from '../src/base/lanes.ts';
import { type Bytes, GIB, MIB, type Millis } from '../src/base/units.ts';
import { range } from '../test/support/restores.ts';
import type { Stack } from '../test/support/stack.ts';
import { fill } from './collection-restore.ts';
import { cpuMillis, rssBytes } from './lib.ts';

interface Shape {
  /** At full scale, in `unit`. */
  readonly size: number;
  readonly unit: string;
  /** A proof and a small tenant must not take longer with more of this shape. */
  readonly isDocuments: boolean;
  readonly fill: (client: MongoClient, size: number) => Promise<unknown>;
}

const TINY_BATCH = 50_000;
const PER_DATABASE = 50;

export const SHAPES: Readonly<Record<string, Shape>> = {
  bytes: {
    size: (20 * GIB) / MIB,
    unit: 'MiB',
    isDocuments: true,
    fill: (client, megabytes) => fill(client.db('shop').collection('files'), megabytes),
  },
  collections: {
    size: 20_000,
    unit: 'collections',
    isDocuments: false,
    fill: (client, count) =>
      inLanes(range(count), 8, async (n) => {
        await client
          .db(`shop${Math.floor(n / PER_DATABASE)}`)
          .collection(`c${n}`)
          .insertOne({ n });
      }),
  },
  documents: {
    size: 50_000_000,
    unit: 'documents',
    isDocuments: true,
    fill: (client, count) => {
      const batch = range(TINY_BATCH).map((n) => ({ n }));
      const events = client.db('shop').collection('events', { writeConcern: { w: 1 } });
      return inLanes(range(Math.ceil(count / TINY_BATCH)), 2, async () => {
        await events.insertMany(batch, { forceServerObjectId: true });
      });
    },
  },
};

export interface Cost {
  readonly millis: Millis;
  readonly cpu: Millis;
  readonly peak: Bytes;
}

const SAMPLE_INTERVAL: Millis = 200;
const read = (file: string): string => attempt(() => readFileSync(file, 'utf8'), '');

/** A process and its descendants, without any mongod. */
function withChildren(pid: number): readonly number[] {
  if (read(`/proc/${pid}/comm`).startsWith('mongod')) return [];
  const children = globSync(`/proc/${pid}/task/*/children`).flatMap((file) => read(file).match(/\d+/g) ?? []);
  return [pid, ...children.map(Number).flatMap(withChildren)];
}

/** Samples the control plane, the agent and the programs that they run, such as restic. */
export async function costOf(stack: Stack, work: () => Promise<unknown>): Promise<Cost> {
  const roots = [stack.server.process, ...stack.agents.values()].map(({ pid }) => pid ?? 0);
  const cpu = new Map<number, Millis>();
  let peak = 0;
  const sample = (): Millis => {
    const pids = roots.flatMap(withChildren);
    for (const pid of pids)
      cpu.set(
        pid,
        attempt(() => cpuMillis(pid), cpu.get(pid) ?? 0),
      );
    peak = Math.max(
      peak,
      pids.reduce((sum, pid) => sum + (attempt(() => rssBytes(pid), 0) || 0), 0),
    );
    return [...cpu.values()].reduce((sum, millis) => sum + millis, 0);
  };
  const [before, started] = [sample(), performance.now()];
  const sampler = setInterval(sample, SAMPLE_INTERVAL);
  await work().finally(() => clearInterval(sampler));
  return { millis: performance.now() - started, cpu: sample() - before, peak };
}
