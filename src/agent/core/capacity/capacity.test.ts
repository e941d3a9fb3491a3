import { expect, test } from 'vitest';
import { Starvation } from '../../../system/starvation.ts';
import { ADMITTING, type Attempt, type Limit, limitsToReport, nextAdmission } from './judge.ts';
import { processUsage } from './usage.ts';

const NO_PROCESS = 2 ** 30;

test('each limit is read from its tightest source', async () => {
  const files: Record<string, string> = {
    [`/proc/${NO_PROCESS}/status`]: 'Uid:\t999\t999\nFDSize:\t256\nRssAnon:\t 972800 kB\nThreads:\t900\n',
    [`/proc/${NO_PROCESS}/limits`]: 'Max processes   4096   4096\nMax open files   64000   64000\n',
    [`/proc/${NO_PROCESS}/cgroup`]: '0::/system.slice/member.scope\n',
    '/sys/fs/cgroup/system.slice/member.scope/pids.current': '900\n',
    '/sys/fs/cgroup/system.slice/member.scope/pids.max': 'max\n',
    '/sys/fs/cgroup/system.slice/member.scope/memory.max': `${2 ** 30}\n`,
    '/sys/fs/cgroup/system.slice/pids.current': '950\n',
    '/sys/fs/cgroup/system.slice/pids.max': '1000\n',
    '/sys/fs/cgroup/system.slice/memory.max': 'max\n',
    '/proc/meminfo': 'MemTotal:  8388608 kB\n',
    '/proc/sys/fs/file-nr': '9500\t0\t10000\n',
    '/proc/sys/vm/max_map_count': '65530\n',
  };
  expect(await processUsage(NO_PROCESS, (path) => files[path] ?? null)).toEqual([
    { name: 'OpenFiles', used: 256, max: 64_000 },
    { name: 'HostOpenFiles', used: 9_500, max: 10_000 },
    { name: 'Threads', used: 950, max: 1_000 },
    { name: 'MemoryMaps', used: 1_800, max: 65_530 },
    { name: 'Memory', used: 950, max: 1_024 },
  ]);
  expect(await processUsage(NO_PROCESS, () => null)).toEqual([]);
});

test('a warning does not flap, and small changes are not reported', () => {
  let reported: readonly Limit[] = [];
  const seen = [79, 80, 85, 71, 100, 69].map((used) => {
    reported = limitsToReport([{ name: 'Connections', used, max: 100 }], [], reported);
    return reported.map((limit) => `${limit.used} ${limit.reached}`).join();
  });
  expect(seen).toEqual(['', '80 false', '80 false', '80 false', '100 true', '']);
});

test('only repeated failures of a live server, seen by a punctual agent, are a refusal', () => {
  const after = (...attempts: readonly Partial<Attempt>[]): boolean =>
    attempts.reduce(
      (before, attempt) =>
        nextAdmission(before, { reception: 'dropped', isAlive: true, isAgentStarved: false, ...attempt }),
      ADMITTING,
    ).isRefusing;
  const [served, late, frozen] = [
    { reception: 'served' },
    { reception: 'timedOut', isAgentStarved: true },
    { isAlive: false },
  ] as const;
  expect(after({}, {}, served, {}, {})).toBe(false);
  expect(after(late, late, late, late)).toBe(false);
  expect(after(frozen, frozen, frozen)).toBe(false);
  expect(after({}, {}, { reception: 'timedOut' }, served)).toBe(true);
  expect(after({}, {}, {}, served, served)).toBe(false);
});

test('a pause counts as starvation at once, and is forgotten', () => {
  let now = 0;
  const starvation = new Starvation(() => now);
  const run = (ticks: number, each: number): boolean => {
    for (let n = 0; n < ticks; n++) {
      now += each;
      starvation.tick();
    }
    return starvation.isStarved;
  };
  expect(run(100, 550)).toBe(false);
  now += 4_000;
  expect(starvation.isStarved).toBe(true);
  expect(run(31, 500)).toBe(false);
  expect(run(10, 700)).toBe(true);
});
