/** The cached reports of one host. */

import { equalValues } from '../base/equal.ts';
import type { Millis } from '../base/units.ts';
import { clockFinding } from '../protocol/clocks.ts';
import type { HostFacts, HostWarning } from '../protocol/facts.ts';
import type { Claim } from '../protocol/machines.ts';
import type { AgentChange, MemberReport } from './agents.ts';
import { type MemberItem, readHostFacts, readMemberItem } from './facts.ts';
import type { AgentMessage, Hello } from './protocol.ts';
import { protocolError } from './wire.ts';

export interface FullState {
  readonly claim: Claim;
  readonly mark: string | undefined;
  readonly host: HostFacts;
  readonly members: readonly MemberItem[];
}

export function readHello(message: Hello): FullState {
  return {
    claim: message.machine ?? { session: message.session },
    mark: message.mark,
    host: readHostFacts(message.host),
    members: message.members.map(readMemberItem),
  };
}

/** An agent reports every change, so a member's `observedAt` is the host's last heartbeat. */
export class HostEntry<Link> {
  readonly report: { facts: HostFacts; connected: boolean; seenAt: Millis };
  /** The active connection; null while disconnected. */
  link: Link | null = null;
  /** The agent of the latest connection. */
  claim: Claim = { session: '' };
  /** Present while the clocks of the connected host and of the control plane cannot both be right. */
  clockFinding: HostWarning | undefined;
  readonly #members = new Map<string, MemberItem>();

  constructor(facts: HostFacts) {
    this.report = { facts, connected: false, seenAt: 0 };
  }

  alive(now: Millis): void {
    this.report.seenAt = now;
  }

  noteClock(offset: Millis, now: Millis): readonly AgentChange[] {
    const host = this.report.facts.name;
    const before = this.clockFinding;
    this.clockFinding = clockFinding(host, offset, now);
    return equalValues(before, this.clockFinding) ? [] : [{ kind: 'host', host }, ...this.memberChanges()];
  }

  detach(): void {
    this.link = null;
    this.clockFinding = undefined;
    this.report.connected = false;
  }

  member(serviceId: string): MemberReport | null {
    const item = this.#members.get(serviceId);
    return item ? { facts: item.facts, observedAt: this.report.seenAt } : null;
  }

  /** Replaces the cached state. If the host was disconnected, all its members count as changed. */
  hello(state: FullState, link: Link, now: Millis): readonly AgentChange[] {
    const wasDisconnected = this.link === null;
    this.link = link;
    this.claim = state.claim;
    Object.assign(this.report, { facts: state.host, connected: true, seenAt: now });
    const present = new Set(state.members.map((item) => item.facts.serviceId));
    const gone = this.#remove([...this.#members.keys()].filter((id) => !present.has(id)));
    const changed = this.#put(state.members);
    const host: AgentChange = { kind: 'host', host: state.host.name };
    return [host, ...gone, ...(wasDisconnected ? this.memberChanges() : changed)];
  }

  change(message: Extract<AgentMessage, { t: 'report' }>): readonly AgentChange[] {
    const changes: AgentChange[] = [];
    if (message.host) {
      const facts = readHostFacts(message.host);
      if (facts.name !== this.report.facts.name)
        throw protocolError('host.name does not match the certificate');
      this.report.facts = facts;
      changes.push({ kind: 'host', host: facts.name });
    }
    changes.push(...this.#remove(message.gone ?? []));
    changes.push(...this.#put((message.members ?? []).map(readMemberItem)));
    return changes;
  }

  /** One change per member, for when the host connects or disconnects. */
  memberChanges(): readonly AgentChange[] {
    return [...this.#members.values()].map((item) => this.#changeOf(item));
  }

  #put(items: readonly MemberItem[]): AgentChange[] {
    const changed = items.filter((item) => !equalValues(item, this.#members.get(item.facts.serviceId)));
    for (const item of changed) this.#members.set(item.facts.serviceId, item);
    return changed.map((item) => this.#changeOf(item));
  }

  #remove(serviceIds: readonly string[]): AgentChange[] {
    return serviceIds.flatMap((id) => {
      const item = this.#members.get(id);
      this.#members.delete(id);
      return item ? [this.#changeOf(item)] : [];
    });
  }

  #changeOf(item: MemberItem): AgentChange {
    return {
      kind: 'member',
      host: this.report.facts.name,
      serviceId: item.facts.serviceId,
      clusterUid: item.clusterUid,
    };
  }
}
