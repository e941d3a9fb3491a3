import type { ScenarioKind } from './scenario.ts';

const FLAGS: Readonly<Record<ScenarioKind, string>> = {
  replicaSets: '',
  sharded: ' --sharded',
  maintained: ' --maintained',
  maintainedSharded: ' --sharded --maintained',
};

/** The command that repeats one seed and prints its trace. */
export const replayCommand = (seed: number, kind: ScenarioKind): string =>
  `npm run sim -- --seed ${seed}${FLAGS[kind]} --trace`;
