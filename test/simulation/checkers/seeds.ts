/**
 * SEED: A member first starts on a snapshot's files outside its replica set, and gets a vote only after it has applied a write
 * that was made after it joined.
 */
import type { Millis } from '../../../src/base/units.ts';
import type { DataDirectory } from '../data.ts';
import { configOf, partOf } from '../groundTruth.ts';
import type { Mongod } from '../mongod.ts';
import type { Checker } from '../runContext.ts';

export const seeds: Checker = ({ sim, injector }) => {
  const started = new WeakSet<DataDirectory>();
  /** By address, the seeded members that have no vote yet. */
  const joining = new Map<string, { readonly data: DataDirectory; joinedAt?: Millis }>();

  function checkStart({ host, data, options }: Mongod): void {
    started.add(data);
    joining.set(host, { data });
    const services = [...(sim.machines.get(options.place)?.disk.services.values() ?? [])];
    const owner = services.find(({ port }) => port === options.port)?.owner;
    const configs = [data.config, owner && configOf(sim, partOf(owner))];
    if (configs.some((config) => config?.members.some((member) => member.host === host)))
      sim.trace.fail('SEED', `${host} starts on a snapshot's files as a member of the replica set`);
  }

  function checkVotes({ data: { config } }: Mongod): void {
    for (const { host, votes } of config?.members ?? []) {
      const seed = joining.get(host);
      if (seed === undefined) continue;
      seed.joinedAt ??= sim.timeline.now;
      if (votes === 0) continue;
      joining.delete(host);
      if (seed.data.last.wall >= seed.joinedAt) sim.log('seed', `${host} votes after seeding`);
      else if (injector.votesChangedAt < seed.joinedAt)
        sim.trace.fail('SEED', `${host} gets a vote before it has applied a new write`);
    }
  }

  return {
    member: (mongod, outputs) => {
      if (!mongod.data.seeded) joining.delete(mongod.host);
      else if (!started.has(mongod.data)) checkStart(mongod);
      if (joining.size > 0 && mongod.writable && outputs.some(({ kind }) => kind === 'saveConfig'))
        checkVotes(mongod);
    },
  };
};
