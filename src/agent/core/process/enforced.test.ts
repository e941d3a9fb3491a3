import { expect, test } from 'vitest';
import { hasLimits } from './enforced.ts';

const V1 = '4:memory:/s\n3:cpu,cpuacct:/s\n0::/s\n';
const v1 = (quota: string) => ({
  'memory/s/memory.limit_in_bytes': '4096\n',
  'cpu/s/cpu.cfs_quota_us': quota,
  'cpu/s/cpu.cfs_period_us': '100000\n',
});

test.each<[string, boolean, string, Record<string, string>]>([
  ['cgroup v2', true, '0::/s\n', { 's/memory.max': '4096\n', 's/cpu.max': '150000 100000\n' }],
  ['no CPU controller', false, '0::/s\n', { 's/memory.max': '4096\n' }],
  ['no scope', false, '0::/s\n', { 's/memory.max': 'max\n', 's/cpu.max': 'max 100000\n' }],
  ['cgroup v1', true, V1, v1('150000\n')],
  ['cgroup v1 without a quota', false, V1, v1('-1\n')],
])('limits with %s are enforced: %s', (_, enforced, cgroup, files) => {
  const read = (path: string) =>
    path === '/proc/7/cgroup' ? cgroup : (files[path.replace('/sys/fs/cgroup/', '')] ?? null);
  expect(hasLimits(7, { memoryBytes: 5000, cpus: 1.5 }, read)).toBe(enforced);
});
