import { expect, test } from 'vitest';
import type { Cost } from './costs.ts';
import type { TestFile } from './files.ts';
import { nextFile, startOrder } from './schedule.ts';

const COSTS: Record<string, Cost> = {
  busy: { seconds: 100, cpuSeconds: 150, memoryMiB: 1000 },
  idle: { seconds: 200, cpuSeconds: 20, memoryMiB: 1000 },
  large: { seconds: 50, cpuSeconds: 5, memoryMiB: 7000 },
};
const cost = ({ id }: TestFile) => COSTS[id]!;
const file = (id: string, suite: TestFile['suite'] = 'real', ...tags: string[]) => ({
  id,
  path: id,
  suite,
  tags,
});
const [busy, idle, large] = [file('busy'), file('idle'), file('large')];
const MACHINE = { cores: 2, memoryMiB: 10_000, spareCores: 1 };

test('the Kubernetes files start first, and then the longest', () => {
  const inCluster = file('large', 'kubernetes');
  expect(startOrder([busy, inCluster, idle], cost)).toEqual([inCluster, idle, busy]);
});

test('a file that would overload the CPU or the memory is passed over', () => {
  expect(nextFile([busy, large, idle], [busy], MACHINE, cost)).toBe(idle);
  expect(nextFile([busy, large], [busy], MACHINE, cost)).toBeUndefined();
});

test.each([file('idle', 'real', 'sharding'), file('idle', 'kubernetes')])(
  'a $suite file with the tags $tags counts as a whole core, whatever its record says',
  (heavy) => {
    expect(nextFile([heavy], [heavy], MACHINE, cost)).toBe(heavy);
    expect(nextFile([idle], [heavy, heavy], MACHINE, cost)).toBeUndefined();
  },
);

test('a busy machine gets no further file, but an empty one gets any', () => {
  const small = { cores: 1, memoryMiB: 500, spareCores: 0 };
  expect(nextFile([idle], [idle], { ...MACHINE, spareCores: 0 }, cost)).toBeUndefined();
  expect(nextFile([large], [], small, cost)).toBe(large);
});

test('an exclusive file has the cluster to itself, but not the machine', () => {
  const [shared, exclusive] = [file('idle', 'kubernetes'), file('idle', 'kubernetes', 'exclusive')];
  expect(nextFile([shared, idle], [exclusive], MACHINE, cost)).toBe(idle);
  expect(nextFile([exclusive, shared], [shared], MACHINE, cost)).toBe(shared);
  expect(nextFile([exclusive], [idle], MACHINE, cost)).toBe(exclusive);
});
