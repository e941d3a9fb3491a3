/** The measured cost of each slow test file. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT, type TestFile, testFiles } from './files.ts';

export interface Cost {
  readonly seconds: number;
  /** Of all the file's processes. */
  readonly cpuSeconds: number;
  /** The peak of their anonymous memory. */
  readonly memoryMiB: number;
  /** CPU seconds by program. */
  readonly programs?: Readonly<Record<string, number>>;
}

export const COSTS = 'test/all/costs.json';
const ASSUMED: Cost = { seconds: 240, cpuSeconds: 140, memoryMiB: 1500 };

const readCosts = (): Readonly<Record<string, Cost>> =>
  JSON.parse(readFileSync(path.join(ROOT, COSTS), 'utf8'));
const recorded = readCosts();

export const costOf = ({ id }: TestFile): Cost => recorded[id] ?? ASSUMED;

/** A record stays while each measurement is within a quarter of it, so that a run rewrites few lines. */
export function newRecord(record: Cost | undefined, measured: Cost | undefined): Cost | undefined {
  if (record === undefined || measured === undefined) return record ?? measured;
  const isClose = (['seconds', 'cpuSeconds', 'memoryMiB'] as const).every(
    (key) => Math.abs(measured[key] - record[key]) <= record[key] / 4,
  );
  return isClose && record.programs !== undefined ? record : measured;
}

/** Keeps the records of the other files that still exist. Each file has one line. */
export function saveCosts(measured: ReadonlyMap<string, Cost>): void {
  const earlier = readCosts();
  const lines = testFiles().flatMap(({ id }) => {
    const cost = newRecord(earlier[id], measured.get(id));
    return cost === undefined ? [] : [`  "${id}": ${JSON.stringify(cost)}`];
  });
  writeFileSync(path.join(ROOT, COSTS), `{\n${lines.join(',\n')}\n}\n`);
}
