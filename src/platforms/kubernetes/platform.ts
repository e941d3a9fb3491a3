import { podHostName } from '../../channel/dedicatedHosts.ts';
import type { KubernetesSpec } from '../../model/kinds/kubernetes.ts';
import { CAPABILITIES, type Capabilities } from '../../model/kinds/platforms.ts';
import type { Placement } from '../../mongodb/plan/lifecycle/provisioning/types.ts';
import type { MemberSpec } from '../../protocol/goalConfig.ts';
import { AgentPlatform } from '../agentPlatform.ts';
import type { Attempt, HostQuery, Listing, Platform, ServiceQuery, Started } from '../platform.ts';
import { type Pod, placeInPods } from './placement.ts';

interface PodListing extends Listing {
  readonly hosts: readonly string[];
}

/** The Hosts of the listed processes, whether or not their agents have registered. */
export const podHosts = (spec: KubernetesSpec | undefined): readonly string[] =>
  spec?.groups.flatMap(({ processes }) => processes.map((p) => podHostName(spec.project, p.hostname))) ?? [];

/** Pods that an operator creates. It also expands their claims; the control plane talks only to their agents. */
export class KubernetesPlatform extends AgentPlatform implements Platform<PodListing> {
  readonly capabilities: Capabilities = CAPABILITIES.kubernetes;
  readonly place = placeInPods;

  /** A router's directory holds no data, and is lost with its pod. */
  override createMember(spec: MemberSpec, placement: Placement | null, attempt: Attempt): Started {
    const volume = spec.product === 'mongos' ? { ...spec.volume, id: null } : spec.volume;
    return super.createMember({ ...spec, volume }, placement, attempt);
  }

  async listServices({ desired, hosts: placed, refresh }: ServiceQuery): Promise<PodListing> {
    const hosts = [...new Set([...placed, ...podHosts(desired.kubernetes)])];
    const connected = hosts.filter((name) => this.agents.host(name)?.connected);
    const byHost = await this.services.list(connected, refresh);
    const covers = (host: string): boolean => byHost.has(host);
    return { items: [...byHost.values()].flat(), usable: connected.every(covers), covers, hosts };
  }

  hosts(query: HostQuery, listing: PodListing | null): readonly Pod[] {
    return (listing?.hosts ?? query.hosts).map((name) => {
      const { facts, connected = false } = this.agents.host(name) ?? {};
      return {
        name,
        address: facts?.address ?? name,
        connected: connected && (listing?.covers(name) ?? true),
        // A container's machine id is that of its image.
        fingerprint: null,
        executables: facts?.executables ?? {},
        installable: facts?.installable ?? null,
      };
    });
  }
}
