import type { BenchResult } from './lib.ts';
import { compareStartup } from './startup.part.ts';

export const name = 'ready';

export const run = (): Promise<readonly BenchResult[]> =>
  compareStartup({
    title: 'ready: apply to Ready of three members',
    spec: { type: 'ReplicaSet', members: 3 },
    runner: { topology: 'replset', secondaries: 2 },
    rounds: 5,
    ratioAtMost: 0.6,
  });
