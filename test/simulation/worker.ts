import { runSeed } from './run.ts';
import type { RunKind } from './scenario.ts';
import { serveSeeds } from './threads.ts';

serveSeeds((seed, kind) => runSeed(seed, kind as RunKind));
