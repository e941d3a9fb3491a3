/** The Hosts of pods: created when an agent registers, and deleted when its pod is gone and no longer listed. */

import type { z } from 'zod';
import type { registrationRequest } from '../../../api/pods.ts';
import { BelayError, ignoring } from '../../../base/error.ts';
import { MINUTE, type Millis } from '../../../base/units.ts';
import { podHostName } from '../../../channel/dedicatedHosts.ts';
import type { Registration } from '../../../channel/registration.ts';
import { type Informer, keyOf } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { RepeatedTasks } from '../../../engine/tasks.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';
import { podHosts } from '../../../platforms/kubernetes/platform.ts';
import type { CertificateAuthority } from '../../../security/types.ts';
import { enrollHost } from '../../auth/hostKeys.ts';
import type { ApiDeps } from '../../deps.ts';
import { PROJECT_LABEL, verifyAgentKey } from '../projects/projects.ts';
import { type DisruptionDeps, Disruptions } from './disruptions.ts';
import { HOSTNAME_ANNOTATION, PodIndex } from './podIndex.ts';

/** An unlisted Host is deleted when two consecutive sweeps find it disconnected. */
const SWEEP_INTERVAL: Millis = MINUTE;
/** More than the processes of the largest sharded cluster. */
const MAX_AGENTS = 1000;

interface Deps extends DisruptionDeps {
  readonly informer: Informer;
  readonly ca: CertificateAuthority;
  readonly agentUrls: readonly string[];
}

interface PodAgent {
  readonly hostname: string;
  readonly host: string;
  readonly connected: boolean;
  /** Null if the agent has not connected since the control plane started. */
  readonly seenAt: Millis | null;
  readonly agentVersion: string | null;
}

export class Pods {
  readonly disruptions: Disruptions;
  readonly #deps: Deps;
  readonly #index: PodIndex;
  #absent: ReadonlySet<StoredObject> = new Set();

  /** Call before the informer opens. */
  constructor(deps: Deps) {
    this.#deps = deps;
    this.#index = new PodIndex(deps.informer);
    this.disruptions = new Disruptions(deps, this.#index);
  }

  addTasks(tasks: RepeatedTasks): void {
    tasks.repeat('Hosts of pods', SWEEP_INTERVAL, () => this.#sweep());
  }

  /** Registering again revokes the earlier certificate of that hostname. Null for a wrong project or key. */
  async register(
    request: z.output<typeof registrationRequest>,
  ): Promise<(Registration & { readonly joins: boolean }) | null> {
    const { project, key, hostname, csrPem } = request;
    const { store, ca, agentUrls: urls } = this.#deps;
    if ((await verifyAgentKey(store, project, key)) === null) return null;
    const name = podHostName(project, hostname);
    const listed = this.#listed(project).includes(name);
    if (!listed && this.#index.hostsOf(project).length >= MAX_AGENTS)
      throw new BelayError('Refused', `project ${project} already has ${MAX_AGENTS} agents`);
    const certificatePem = await enrollHost(this.#deps, name, csrPem, {
      labels: { [PROJECT_LABEL]: project },
      annotations: { [HOSTNAME_ANNOTATION]: hostname },
    });
    return { certificatePem, caPem: ca.caPem, urls, listed, joins: this.#hasPrimaryPeer(project, hostname) };
  }

  #hasPrimaryPeer(project: string, hostname: string): boolean {
    const { spec, status } = this.#index.databaseOf(project) ?? {};
    const group = spec?.kubernetes?.groups.find(({ processes }) =>
      processes.some((one) => one.hostname === hostname),
    );
    const peers = (group?.processes ?? []).flatMap((one) =>
      one.hostname === hostname ? [] : podHostName(project, one.hostname),
    );
    return (knownStatus(status)?.members ?? []).some(
      ({ hostName = '', state }) => state === 'PRIMARY' && peers.includes(hostName),
    );
  }

  agentsOf(project: string): readonly PodAgent[] {
    return this.#index.hostsOf(project).map(({ metadata: { name, annotations } }) => {
      const { connected = false, seenAt = null, facts } = this.#deps.agents.host(name) ?? {};
      const hostname = annotations[HOSTNAME_ANNOTATION] ?? name;
      return { hostname, host: name, connected, seenAt, agentVersion: facts?.agentVersion ?? null };
    });
  }

  /** Revokes the certificates of the project's agents. Those with a valid key register again. */
  async forgetProject(project: string): Promise<void> {
    await Promise.all(this.#index.hostsOf(project).map((host) => this.#delete(host)));
  }

  close(): void {
    this.disruptions.close();
  }

  #listed(project: string): readonly string[] {
    const spec = this.#index.databaseOf(project)?.spec;
    return spec?.suspend ? [] : podHosts(spec?.kubernetes);
  }

  #sweep(): void {
    const { agents, log } = this.#deps;
    const absent = this.#index.projects().flatMap((project) => {
      const away = this.#index
        .hostsOf(project)
        .filter(({ metadata }) => !agents.host(metadata.name)?.connected);
      const listed = new Set(away.length === 0 ? [] : this.#listed(project));
      return away.filter(({ metadata }) => !listed.has(metadata.name));
    });
    for (const host of absent.filter((one) => this.#absent.has(one)))
      this.#delete(host).catch((error) =>
        log.warn('failed to delete the Host of a pod', { error: String(error) }),
      );
    this.#absent = new Set(absent);
  }

  async #delete(host: StoredObject): Promise<void> {
    await this.#deps.store.update(keyOf(host), { delete: true }).catch(ignoring('NotFound'));
  }
}

/** Only the registration of pods and the Ops Manager API need more than `ApiDeps`. */
export type ServerDeps = ApiDeps & { readonly pods: Pods };
