/** An election interrupts operations and can roll writes back, so work that it overlaps proves nothing. */
import type { MongoClient } from 'mongodb';
import type { Attempt } from './checklist.ts';
import type { Scratch } from './scratch.ts';

const TRIES = 3;

type Database = Pick<Scratch, 'electionId' | 'processes' | 'restartedSince' | 'withClient'>;

/** Repeats `work` until one primary has served all of it, and only then believes its result or its error. */
export async function withoutElection<T>(
  scratch: Database,
  attempt: Attempt,
  work: (client: MongoClient, repetition: number) => Promise<T>,
): Promise<T> {
  for (let repetition = 0; repetition < TRIES; repetition++) {
    const processes = await scratch.processes(attempt);
    const before = await scratch.electionId(attempt);
    attempt.activity = 'using the database';
    const done = scratch.withClient(attempt, (client) => work(client, repetition));
    const [{ status }] = await Promise.allSettled([done]);
    const samePrimary = (await scratch.electionId(attempt)) === before;
    if (samePrimary && status === 'rejected') return done;
    // Neither a success nor a repetition may hide a crash.
    const restarted = await scratch.restartedSince(attempt, processes);
    if (restarted.length > 0) throw new Error(`${restarted.join(', ')} restarted unexpectedly`);
    if (samePrimary) return done;
    attempt.note = 'repeated after an unplanned election';
  }
  throw new Error(
    `an election interrupted each of ${TRIES} tries; check the load of the hosts and the network between them`,
  );
}
