/**
 * `npm run soak -- [--rounds N] [--seed S]`. Each round creates a replica set and kills members, the agent and the
 * control plane at random moments, during creation and under a majority writer. It must end Ready, initiated once, with
 * the expected users and processes and every acknowledged write.
 */
import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { makeRng, type Rng } from '../../src/base/rng.ts';
import { Database } from '../support/database.ts';
import { user } from '../support/documents.ts';
import { crashControlPlane, killChild } from '../support/hosts.ts';
import { MONGODB_8 } from '../support/mongodb.ts';
import { kill, Stack } from '../support/stack.ts';

type Victim = 'mongod' | 'agent' | 'server';

export interface SoakResult {
  readonly rounds: number;
  readonly kills: Readonly<Record<Victim, number>>;
  readonly written: number;
}

const MEMBERS = 3;
/** Three such pauses cover the creation of a replica set. */
const MAX_PAUSE_MILLIS = 3_000;

/** Throws at the first round that fails. */
export async function soak(rounds: number, seed: number, log: (line: string) => void): Promise<SoakResult> {
  const stack = await Stack.start();
  const kills = { mongod: 0, agent: 0, server: 0 };
  let written = 0;
  try {
    for (let round = 0; round < rounds; round++) {
      const rng = makeRng(seed + round);
      const db = new Database(stack, `soak${round}`, {
        type: 'ReplicaSet',
        members: MEMBERS,
        version: MONGODB_8,
      });
      const disturb = async (): Promise<void> => {
        await setTimeout(rng.below(MAX_PAUSE_MILLIS));
        const victim = await killOne(stack, rng);
        kills[victim]++;
        log(`round ${round + 1}/${rounds}, seed ${seed + round}: killed ${victim}`);
      };
      await db.apply({});
      await stack.apply(user(db.name));
      for (let left = 1 + rng.below(3); left > 0; left--) await disturb();
      await db.ready();
      await stack.untilPhase(`${db.name}-app`, 'Ready', 'default', 'mongodbusers');
      await db.underWrites(disturb);
      await verify(db);
      written += await db.countWrites();
      await db.delete();
    }
    return { rounds, kills, written };
  } finally {
    await stack.stop();
  }
}

async function killOne(stack: Stack, rng: Rng): Promise<Victim> {
  const victim = rng.pick(['mongod', 'mongod', 'agent', 'server'] as const);
  if (victim === 'mongod') {
    await stack.until(() => stack.mongods().length > 0, 'a member to kill');
    kill(rng.pick(stack.mongods()));
  } else if (victim === 'agent') {
    await killChild(stack.agents.get('local'));
    await stack.startAgent('local');
  } else await crashControlPlane(stack);
  return victim;
}

async function verify(db: Database): Promise<void> {
  await db.commandOnEach({ ping: 1 });
  assert.equal((await db.ready()).observedGeneration, 1);
  const { users } = await db.withClient(
    (c) => c.db('admin').command({ usersInfo: { forAllDBs: true } }),
    'userAdmin',
  );
  const names = (users as { user: string }[]).map((u) => u.user).sort();
  assert.deepEqual(names, ['app', 'backup', 'clusterAdmin', 'clusterMonitor', 'databaseAdmin', 'userAdmin']);
  assert.equal((await db.replicaSetConfig()).members.length, MEMBERS);
  assert.equal(db.stack.mongods().length, MEMBERS);
  assert.ok((await db.journal()).filter((entry) => entry.step === 'initiate').length <= 1, 'initiated twice');
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: { rounds: { type: 'string', default: '100' }, seed: { type: 'string', default: '1' } },
  });
  console.log(JSON.stringify(await soak(Number(values.rounds), Number(values.seed), console.log)));
}
