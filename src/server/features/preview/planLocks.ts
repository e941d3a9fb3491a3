/** Finds the maintenance tasks that would delay a plan. */

import type { StoredObject } from '../../../engine/store.ts';
import { ENGINE_OWNER, memberKey, type Refusal } from '../../../maintenance/availability/index.ts';
import type { HostView } from '../../../maintenance/service/index.ts';
import { taskText } from '../../../mongodb/plan/core/maintenanceLocks.ts';
import { memberOf } from '../../../mongodb/plan/core/state.ts';
import type { MemberState, State } from '../../../mongodb/plan/core/types.ts';
import type { DetailedPreview, Preview } from '../../../mongodb/plan/preview/preview.ts';
import type { ApiDeps } from '../../deps.ts';

type Deps = Pick<ApiDeps, 'provider' | 'maintenance'>;

interface Held {
  readonly text: string;
  readonly task: string;
}

/** One wait per blocking task, at the first step it blocks, and one if grants are switched off. */
export async function waitsForLocks(
  deps: Deps,
  { metadata }: StoredObject,
  state: State,
  { disruptions }: Pick<DetailedPreview, 'disruptions'>,
): Promise<Preview['waits']> {
  const [first] = disruptions;
  if (first === undefined) return [];
  const waits: Preview['waits'][number][] = [...(await whileOff(deps, first.step))];
  const told = new Set<string>();
  const asked = new Set<string>();
  const hosts = await deps.maintenance.hosts();
  for (const { step, ...disruption } of disruptions) {
    const ask = deps.provider.askOf(metadata, disruption);
    const holder = lockInReplicaSet(deps, metadata.namespace, state, disruption.member);
    const wanted = holder === null ? higherPriorityTask(hosts, state, disruption.member, ask.priority) : [];
    const question = JSON.stringify(ask);
    if ((holder === null && wanted.length === 0) || asked.has(question)) continue;
    asked.add(question);
    const answer = await deps.maintenance.mayTake(ask);
    if (answer.kind === 'granted') continue;
    // A pending task holds no lock; only the availability check shows whether it blocks.
    const held = holder ?? wanted.find(({ task }) => isFor(answer.refusal, task));
    if (held === undefined || told.has(held.task)) continue;
    told.add(held.task);
    const detail = `from step ${step} on: ${disruption.member}: ${disruption.why} is waiting for a lock: ${held.text}`;
    waits.push({ on: 'MaintenanceGrant', detail });
  }
  return waits;
}

async function whileOff({ maintenance }: Deps, step: number): Promise<Preview['waits']> {
  const { disabled, switched } = await maintenance.switchState();
  if (!disabled) return [];
  const who = switched === undefined || switched.by === '' ? '' : ` by ${switched.by}`;
  const detail = `from step ${step} on: maintenance is switched off${who}; to resume: belay maintenance switch on`;
  return [{ on: 'MaintenanceGrant', detail }];
}

/** A task may want the host because of another member. */
const isFor = ({ by }: Refusal, task: string): boolean =>
  by.some((b) => b.kind === 'pending' && b.task === task);

/** The lock on this member or another of its replica set, or null. */
function lockInReplicaSet({ maintenance }: Deps, namespace: string, state: State, name: string): Held | null {
  for (const member of withItsSet(state, name)) {
    const holder = maintenance.holderOf(memberKey(namespace, member.name));
    if (holder === null) continue;
    const where = member.host === null ? '' : ` on host ${member.host}`;
    return { task: holder.task, text: `${member.name}${where} is held by ${taskText(holder)}` };
  }
  return null;
}

/** A pending task of higher priority for this member or another of its replica set. */
function higherPriorityTask(
  hosts: readonly HostView[],
  state: State,
  name: string,
  priority: number,
): readonly Held[] {
  return withItsSet(state, name).flatMap(({ name: member, host }) => {
    const waiting = hosts.find((h) => h.host === host)?.waiting ?? [];
    const first = waiting.find((w) => w.priority < priority && !w.stale && w.owner !== ENGINE_OWNER);
    if (first === undefined) return [];
    const { task, owner } = first;
    const text = `${member} on host ${host} is requested by the higher-priority task ${task} (owner ${owner})`;
    return [{ task, text }];
  });
}

/** The member, then its peers. Empty if the member does not exist yet. */
function withItsSet(state: State, name: string): readonly MemberState[] {
  const own = memberOf(state, name);
  if (own === null) return [];
  return [own, ...state.members.filter((m) => m !== own && m.replicaSet === own.replicaSet)];
}
