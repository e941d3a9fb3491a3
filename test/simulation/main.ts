/** `npm run sim`: runs seeds of the deterministic simulation (docs/development/simulation.md). */
import { availableParallelism } from 'node:os';
import { Command, InvalidArgumentError } from 'commander';
import { HOUR, MINUTE, SECOND } from '../../src/base/units.ts';
import { SICK_FROM } from './extended/sickness.ts';
import { replayCommand } from './replay.ts';
import { type SeedKind, Thread } from './threads.ts';

interface Options {
  readonly seed: number;
  readonly seeds: number;
  readonly workers: number;
  readonly minutes?: number;
  readonly sharded?: boolean;
  readonly parallel?: boolean;
  readonly maintained?: boolean;
  readonly damaged?: boolean;
  readonly seeded?: boolean;
  readonly returning?: boolean;
  readonly archive?: boolean;
  readonly trace?: boolean;
}

const options = new Command('npm run sim --')
  .option('--seed <number>', 'first seed', positive, SICK_FROM)
  .option('--seeds <count>', 'number of seeds', positive, 1)
  .option('--workers <count>', 'number of threads', positive, availableParallelism())
  .option('--minutes <count>', 'start no seed after this time', positive)
  .option('--sharded', 'simulate a sharded cluster')
  .option('--parallel', 'simulate a sharded cluster with maxParallelShards')
  .option('--maintained', 'add maintenance tasks')
  .option('--damaged', 'damage a database that has backups, and follow the advice in its status')
  .option('--seeded', 'seed new and resynced members from a snapshot')
  .option('--archive', 'simulate a recovery window on two storages')
  .option('--returning', 'bring a failed site and old volumes back')
  .option('--trace', 'print the scenario and every event of a single seed')
  .parse()
  .opts<Options>();
const kind = options.seeded ? 'seeded' : kindOf(options);
const passed = options.seeds === 1 ? await runOne() : await runMany();
process.exitCode = passed ? 0 : 1;

function positive(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('Expected a positive integer.');
  return Number(text);
}

function kindOf({ sharded, maintained, damaged, parallel, archive, returning }: Options): SeedKind {
  if (returning) return 'returning';
  if (archive) return 'archive';
  if (parallel) return 'parallel';
  if (damaged) return sharded ? 'damagedSharded' : 'damaged';
  if (sharded) return maintained ? 'maintainedSharded' : 'sharded';
  return maintained ? 'maintained' : 'replicaSets';
}

async function runOne(): Promise<boolean> {
  const [{ seed }, thread] = [options, new Thread(kind)];
  const { trace, failure, millis, digest } = await thread.run({ seed, kind, withTrace: options.trace });
  await thread.close();
  if (trace) console.log(trace);
  const verdict = failure === null ? 'passed' : `FAILED: ${failure}`;
  console.log(`seed ${seed} ${verdict} (${Math.round(millis / SECOND)} simulated seconds, digest ${digest})`);
  return failure === null;
}

async function runMany(): Promise<boolean> {
  const deadline = (options.minutes ?? Number.POSITIVE_INFINITY) * MINUTE;
  const total = { passed: 0, failed: 0, millis: 0, digest: 0 };
  const blocked = new Map<string, number>();
  let next = options.seed;

  const work = async (): Promise<void> => {
    const thread = new Thread(kind);
    while (next < options.seed + options.seeds && performance.now() < deadline) {
      const seed = next++;
      const { failure, millis, digest, blocks } = await thread.run({ seed, kind });
      total[failure === null ? 'passed' : 'failed']++;
      total.millis += millis;
      // XOR does not depend on the order in which seeds finish.
      total.digest ^= Number.parseInt(digest, 16);
      for (const reason of blocks) blocked.set(reason, (blocked.get(reason) ?? 0) + 1);
      if (failure !== null) console.log(`seed ${seed} FAILED: ${failure}\n  ${replayCommand(seed, kind)}`);
    }
    await thread.close();
  };
  const progress = (): void => {
    const time = `${(total.millis / HOUR).toFixed(1)} simulated hours in ${Math.round(performance.now() / SECOND)} s`;
    console.log(`${total.passed} of ${options.seeds} seeds passed, ${total.failed} failed; ${time}`);
  };

  const timer = setInterval(progress, 10 * SECOND);
  await Promise.all(Array.from({ length: options.workers }, work));
  clearInterval(timer);
  const reasons = [...blocked].sort((a, b) => b[1] - a[1]).map((entry) => entry.join(' '));
  console.log(`Databases that ended blocked for a valid reason: ${reasons.join(', ') || 'none'}`);
  console.log(`Combined digest: ${(total.digest >>> 0).toString(16)}`);
  progress();
  return total.failed === 0;
}
