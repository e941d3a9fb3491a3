/**
 * A pod-like platform: each member gets its own real agent, started with the member and stopped with its runtime.
 * A volume is the agent's data directory. The address is assigned during creation, and there is no fencing.
 */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { vi } from 'vitest';
import type { RunningAgent } from '../../../src/agent/agent.ts';
import { asBelayError } from '../../../src/base/error.ts';
import { ok } from '../../../src/base/result.ts';
import type { HostOperation } from '../../../src/channel/agents.ts';
import type { Attempt, Platform, ResourceRef, Started } from '../../../src/platforms/platform.ts';
import type { OperationFacts, ServiceFacts } from '../../../src/protocol/facts.ts';
import type { MemberSpec } from '../../../src/protocol/goalConfig.ts';
import { freePort } from '../engine/freePort.ts';
import { finished, type Site, WAIT } from './site.ts';

type Result = Readonly<Record<string, string | number>>;

interface Pod {
  readonly host: string;
  readonly port: number;
  agent: RunningAgent | null;
  services: readonly ServiceFacts[];
}

const ADDRESS = 'localhost';

/** `site` is a function because the control plane is opened with this platform. */
export function podPlatform(site: () => Site): Platform {
  const pods = new Map<string, Pod>();
  const operations = new Map<string, OperationFacts>();
  const listeners = new Set<(clusterUid: string) => void>();

  async function start(clusterUid: string, { stepId }: Attempt, work: () => Promise<Result>): Started {
    const end = (facts: OperationFacts): void => {
      operations.set(stepId, facts);
      for (const listener of listeners) listener(clusterUid);
    };
    if (!operations.has(stepId)) {
      operations.set(stepId, { kind: 'running', detail: '' });
      work().then(
        (result) => end({ kind: 'succeeded', result }),
        (failure) => end({ kind: 'failed', code: 'PodFailed', message: asBelayError(failure).message }),
      );
    }
    return { operationId: stepId };
  }

  async function onAgent(host: string, operation: HostOperation, { fence }: Attempt): Promise<Result> {
    const { agents } = site().plane;
    await agents.startOperation(host, operation, fence);
    const facts = await finished(() => agents.operation(host, operation.id));
    if (facts.kind !== 'succeeded') throw new Error(JSON.stringify(facts));
    for (const pod of pods.values()) if (pod.host === host) pod.services = await agents.services(host);
    return facts.result;
  }

  async function schedule({ hostname }: MemberSpec): Promise<Pod> {
    const pod = { host: `pod-${randomUUID()}`, port: await freePort(), agent: null, services: [] };
    pods.set(hostname, pod);
    // Keeps the hosts platform from placing members on this agent.
    await site().plane.store.create({
      kind: 'Host',
      namespace: 'default',
      name: pod.host,
      spec: { unschedulable: true },
    });
    return pod;
  }

  /** Runs `work` if the resource exists, and fails if it has another owner. */
  const remove = (
    ref: ResourceRef,
    attempt: Attempt,
    work: (pod: Pod, name: string) => Promise<void>,
  ): Started =>
    start(ref.clusterUid, attempt, async () => {
      for (const [name, pod] of pods) {
        const owner = pod.services.find(({ id }) => id === ref.id)?.owner;
        if (owner === undefined) continue;
        if (owner?.clusterUid !== ref.clusterUid || owner.member !== ref.member)
          throw new Error('wrong owner');
        await work(pod, name);
      }
      return {};
    });

  const operation = async (id: string): Promise<OperationFacts> => operations.get(id) ?? { kind: 'unknown' };

  return {
    capabilities: { diskGrowth: false },
    place: () => ok(new Map()),
    createMember: (member, _, attempt) =>
      start(member.owner.clusterUid, attempt, async () => {
        const pod = pods.get(member.hostname) ?? (await schedule(member));
        pod.agent ??= await site().startAgent(pod.host);
        const spec = { ...member, address: ADDRESS, port: pod.port, portFixed: true };
        return onAgent(pod.host, { kind: 'import', id: attempt.stepId, spec }, attempt);
      }),
    deploy: ({ id, host, address, port, clusterUid }, member, attempt, precondition) =>
      start(clusterUid, attempt, () => {
        const spec = { ...member, address, port, portFixed: true };
        return onAgent(
          host,
          { kind: 'deploy', id: attempt.stepId, serviceId: id, spec, ...precondition },
          attempt,
        );
      }),
    deleteRuntime: (ref, attempt) =>
      remove(ref, attempt, async (pod) => {
        const { id: serviceId, clusterUid } = ref;
        await onAgent(
          pod.host,
          { kind: 'deleteRuntime', id: attempt.stepId, serviceId, clusterUid },
          attempt,
        );
        await pod.agent?.close();
        pod.agent = null;
        await vi.waitUntil(() => !site().plane.agents.host(pod.host)?.connected, WAIT);
      }),
    deleteVolume: (ref, attempt) =>
      remove(ref, attempt, async ({ host }, name) => {
        rmSync(join(site().directory, host), { recursive: true });
        pods.delete(name);
        await site().plane.store.update({ kind: 'Host', namespace: 'default', name: host }, { delete: true });
      }),
    growVolume: () => Promise.reject(new Error('volumes of pods do not grow')),
    operation,
    findOperation: (_, { stepId }) => operation(stepId),
    listServices: async () => ({
      items: [...pods.values()].flatMap((pod) => pod.services),
      usable: true,
      covers: () => true,
    }),
    hosts: () =>
      [...pods.values()].map(({ host }) => ({
        name: host,
        address: ADDRESS,
        connected: true,
        fingerprint: null,
      })),
    watch: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
}
