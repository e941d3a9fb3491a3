/** Runs all situations in a thread of their own, because a rewording applies to the modules that are loaded after it. */
import { parentPort, workerData } from 'node:worker_threads';
import { rewordSource } from './reword.ts';

if (workerData === 'reworded') await rewordSource();
const { backupOutcomes } = await import('./backups.ts');
const { memberOutcomes } = await import('./members.ts');
const { simulate } = await import('./simulated.ts');
const { EXTENDED_FROM } = await import('../simulation/extended/scenario.ts');

const results = {
  situations: { ...(await backupOutcomes()), ...(await memberOutcomes()) },
  runs: [await simulate(EXTENDED_FROM + 2, 'replicaSets'), await simulate(EXTENDED_FROM + 10, 'maintained')],
};
export type Results = typeof results;
parentPort?.postMessage(JSON.stringify(results));
