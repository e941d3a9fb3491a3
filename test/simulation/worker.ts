import { runReturning } from './returning/run.ts';
import { runSeed } from './run.ts';
import type { RunKind } from './scenario.ts';
import { serveSeeds } from './threads.ts';

serveSeeds((seed, kind) =>
  kind === 'returning' ? runReturning(seed) : runSeed(seed, kind as Exclude<RunKind, 'returning'>),
);
