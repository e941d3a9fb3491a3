import type { SeedKind } from './threads.ts';

const FLAGS: Readonly<Record<SeedKind, string>> = {
  replicaSets: '',
  sharded: ' --sharded',
  maintained: ' --maintained',
  maintainedSharded: ' --sharded --maintained',
  archive: ' --archive',
  returning: ' --returning',
  seeded: ' --seeded',
  parallel: ' --parallel',
  damaged: ' --damaged',
  damagedSharded: ' --sharded --damaged',
};

/** The command that repeats one seed and prints its trace. */
export const replayCommand = (seed: number, kind: SeedKind): string =>
  `npm run sim -- --seed ${seed}${FLAGS[kind]} --trace`;
