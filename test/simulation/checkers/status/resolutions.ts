/**
 * S18: An alert resolves only when its problem has ended, also across restarts of the control plane, and while a damaged
 * member keeps being started.
 *
 * A resolution is false if an outage, or a member's fault, has lasted without a break since the alert fired. A block may
 * also end because a user has acted on it.
 */
import type { StoredObject } from '../../../../src/engine/store.ts';
import type { Alert } from '../../../../src/protocol/notifications.ts';
import {
  clusterNamed,
  configOf,
  membersOf,
  objectsOf,
  partOf,
  primaryOf,
  statusOf,
} from '../../groundTruth.ts';
import type { Simulation, Watcher } from '../../simulation.ts';
import { isShutDown, Outages } from './service.ts';

/** The state when an alert first fired. */
interface Fired {
  readonly uid: string;
  readonly second: number;
  readonly requests: string;
  /** The members that were down or, of a block, those of them that it concerned. */
  readonly members: Set<string>;
}

export function resolutions({ sim }: { readonly sim: Simulation }): Watcher {
  const outages = new Outages(sim);
  const open = new Map<string, Fired>();
  let second = 0;
  const lastingProblem = (alert: Alert, database: StoredObject, fired: Fired): string | null => {
    const [part] = outages.of(database).find(([, seconds]) => seconds > second - fired.second) ?? [];
    if (alert.type === 'NotWritable') return part === undefined ? null : `${part} still accepts no writes`;
    if (alert.type === 'Blocked' ? fired.requests !== requestsOf(sim) : alert.type !== 'Degraded')
      return null;
    const [member] = fired.members;
    return member === undefined ? null : `${member} is still down`;
  };
  const forgetRecovered = (): void => {
    for (const { uid, members } of open.values()) {
      const down = members.size === 0 ? [] : downMembers(sim, uid);
      for (const member of members) if (!down.includes(member)) members.delete(member);
    }
  };
  return {
    second: () => {
      second++;
      outages.update();
      forgetRecovered();
    },
    // A member may be up for less than a second, and Belay may see it then.
    committed: forgetRecovered,
    alert: (alert) => {
      const database = clusterNamed(sim, alert.name);
      const fired = open.get(alert.key);
      if (alert.state === 'resolved') open.delete(alert.key);
      if (database === null) return;
      const { uid } = database.metadata;
      if (alert.state === 'firing' && fired === undefined) {
        const blocked = (statusOf(database)?.blocks ?? []).flatMap(({ members }) => members);
        const members = downMembers(sim, uid).filter(
          (name) => alert.type !== 'Blocked' || blocked.includes(name),
        );
        open.set(alert.key, { uid, second, requests: requestsOf(sim), members: new Set(members) });
      }
      if (alert.state === 'firing' || fired?.uid !== uid || isShutDown(sim, database)) return;
      const problem = lastingProblem(alert, database, fired);
      if (problem !== null) sim.trace.fail('S18', `${alert.type} is resolved, but ${problem}`);
    },
  };
}

/** The members of the database's replica set configurations whose processes do not answer. */
const downMembers = (sim: Simulation, uid: string): readonly string[] =>
  membersOf(sim, uid).flatMap(({ record: { owner, address, port }, mongod }) => {
    if (mongod?.responds) return [];
    // After a restore, a lost host may have a higher version of the old configuration.
    const config = primaryOf(sim, partOf(owner))?.machine.config ?? configOf(sim, partOf(owner));
    const listed = config?.members.some(({ host }) => host === `${address}:${port}`);
    return listed ? [owner.member] : [];
  });

/** Changes whenever a user edits or requests anything, or frees a disk. */
const requestsOf = (sim: Simulation): string =>
  [
    ...['MongoDB', 'Host', 'Operation', 'Restore']
      .flatMap((kind) => objectsOf(sim, kind))
      .map(({ metadata }) => `${metadata.uid}/${metadata.generation}`),
    ...[...sim.machines.values()].map(({ diskFull, agent }) => `${diskFull}/${agent === null}`),
  ].join();
