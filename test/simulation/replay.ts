import type { RunKind } from './scenario.ts';

const FLAGS: Readonly<Record<RunKind, string>> = {
  replicaSets: '',
  sharded: ' --sharded',
  maintained: ' --maintained',
  maintainedSharded: ' --sharded --maintained',
  seeded: ' --seeded',
  parallel: ' --parallel',
  damaged: ' --damaged',
  damagedSharded: ' --sharded --damaged',
};

/** The command that repeats one seed and prints its trace. */
export const replayCommand = (seed: number, kind: RunKind): string =>
  `npm run sim -- --seed ${seed}${FLAGS[kind]} --trace`;
