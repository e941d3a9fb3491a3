/** Reads the collations in a database's data, but only when a build with another ICU is about to run on it. */

import type { Clock } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import type { Agents } from '../../../channel/agents.ts';
import type {} from '../../../engine/informer.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';
import { UNKNOWN_ICU } from '../../../model/mongodb/collation.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { monitorResults } from '../../../protocol/monitor.ts';
import { icuOf, icuOn } from '../../plan/core/collation.ts';
import { type MemberView, stateOf } from '../../plan/core/interpret.ts';
import { isRouter, replicaSetName } from '../../plan/core/topology.ts';
import type { CollationReading, Desired, MemberState, Observed, State } from '../../plan/core/types.ts';
import { OBSERVATION_LIMIT, within } from './within.ts';

interface Deps {
  readonly agents: Agents;
  readonly clock: Clock;
}

export const hasData = (member: MemberState): boolean =>
  !isRouter(member) && ['active', 'reloading', 'upgrading', 'removing'].includes(member.stage);

/** `candidates` are the hosts on which a preview may place a member. */
export async function observeCollations(
  deps: Deps,
  { state, desired }: { readonly state: State; readonly desired: Desired },
  viewOf: (member: MemberState) => MemberView,
  candidates: readonly string[],
  adoption: Observed['adoption'],
): Promise<Pick<Observed, 'icu' | 'collations'>> {
  const hosts = [...state.members.flatMap(({ host }) => host ?? []), ...candidates];
  const builds = { icu: Object.fromEntries(hosts.map((host) => [host, deps.agents.host(host)?.facts.icu])) };
  const starting = [
    ...candidates.map((host) => icuOn(builds, host, desired.version)),
    ...state.members.flatMap((member) => [
      member.deployedVersion === desired.version ? UNKNOWN_ICU : icuOn(builds, member.host, desired.version),
      member.activated === null ? icuOf(builds, member) : UNKNOWN_ICU,
    ]),
  ].filter((icu) => icu !== UNKNOWN_ICU);
  const differs = (own: number): boolean => own !== UNKNOWN_ICU && starting.some((icu) => icu !== own);
  const managed = state.members.filter((member) => hasData(member) && differs(icuOf(builds, member)));
  const external = (adoption?.members ?? []).flatMap(({ host, database, details }) =>
    details?.collation && database.kind === 'reachable'
      ? {
          member: host,
          replicaSet: replicaSetName(desired),
          version: database.binaryVersion,
          use: details.collation,
        }
      : [],
  );
  return {
    ...builds,
    collations: [...external, ...(await Promise.all(managed.map((member) => read(deps, viewOf(member)))))],
  };
}

async function read({ agents, clock }: Deps, view: MemberView): Promise<CollationReading> {
  const { name, replicaSet, host, serviceId, deployedVersion } = view.member;
  const subject = { member: name, replicaSet, version: deployedVersion ?? '' };
  const serves = stateOf(view) === 'PRIMARY' || stateOf(view) === 'SECONDARY';
  if (!serves || !host || !serviceId || agents.monitor === undefined) return subject;
  try {
    const reply = agents.monitor(host, { kind: 'collations', serviceId });
    const { use } = monitorResults.collations.parse(
      await within(clock, OBSERVATION_LIMIT, 'its agent', reply),
    );
    return { ...subject, ...(use === null ? { pending: 'reading its catalog' } : { use }) };
  } catch (error) {
    return { ...subject, pending: asBelayError(error).message };
  }
}

/** The key of the backup that a `spec.dataSource` names. Undefined without one. */
export function sourceBackupKey(namespace: string, dataSource: unknown): ObjectKey<'Backup'> | undefined {
  const name = textAt(dataSource, 'backup');
  if (name === undefined) return undefined;
  return { kind: 'Backup', namespace: textAt(dataSource, 'namespace') ?? namespace, name };
}

export const backupIcu = (backup: StoredObject<'Backup'> | null): number =>
  backup?.status?.settings?.collation?.icu ?? UNKNOWN_ICU;
