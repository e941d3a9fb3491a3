/** Starts the agent in a member's runtime, and hands the member to it. */
import { asBelayError, BelayError } from '../../base/error.ts';
import type { Secret } from '../../base/secret.ts';
import { MINUTE, type Millis } from '../../base/units.ts';
import type { Agents, HostOperation, Precondition } from '../../channel/agents.ts';
import type { MemberSpec } from '../../protocol/goalConfig.ts';
import type { ResourceRef, RuntimeRef } from '../platform.ts';
import type { Job } from './jobs.ts';
import { type ControlPlaneAddress, deployYaml } from './manifests.ts';
import { CONFIRM_LIMIT, PROCESS_LIMIT } from './project.ts';
import { claimServices } from './provision.ts';
import { appVersionSchema, type Service } from './schemas.ts';

const STOP_LIMIT: Millis = 2 * MINUTE;

/** The Hosts of the members' agents. */
export interface Enrollment {
  invite(host: string): Promise<ControlPlaneAddress & { readonly token: Secret<string> }>;
  hasJoined(host: string): Promise<boolean>;
  /** Deletes the Host and its join tokens. */
  revoke(host: string): Promise<void>;
}

export interface DeployDeps {
  readonly agents: Agents;
  readonly enrollment: Enrollment;
  readonly artifact: () => Promise<Blob>;
}

export async function deployMember(
  deps: DeployDeps,
  job: Job,
  ref: RuntimeRef,
  member: MemberSpec,
  precondition: Precondition,
): Promise<void> {
  const { agents, enrollment } = deps;
  const { project, stepId } = job;
  const { id: serviceId, host, address, port } = ref;
  const { runtime, volume } = await claimServices(project, member, [serviceId]);
  if (runtime?.id !== serviceId || volume === null)
    throw new BelayError('ServiceNotFound', `the Zerops services of ${ref.member} no longer exist`);
  // A container whose agent has joined may run a voting member, and is never replaced.
  if (!runtime.activeAppVersion || !(await enrollment.hasJoined(host))) {
    await deployAgent(deps, job, runtime, host, (control) => deployYaml(ref, volume.id, member, control));
    await project.api.until(
      `the agent in ${runtime.name} to connect`,
      CONFIRM_LIMIT,
      () => agents.host(host)?.connected === true,
    );
  }
  const { sizeBytes, hasData } = member.volume;
  // With an id, the agent refuses an empty volume.
  const spec = {
    ...member,
    address,
    port,
    portFixed: true,
    volume: { sizeBytes, id: hasData ? volume.id : null },
  };
  await onAgent(agents, job, host, { kind: 'import', id: `${stepId}/import`, spec });
  await onAgent(agents, job, host, { kind: 'deploy', id: stepId, serviceId, spec, ...precondition });
}

async function deployAgent(
  { enrollment, artifact }: DeployDeps,
  { project, progress }: Job,
  { id, name }: Service,
  host: string,
  yaml: (control: ControlPlaneAddress) => string,
): Promise<void> {
  const { api } = project;
  progress(`uploading the agent to Zerops service ${name}`);
  const archive = await artifact();
  const version = await api.send('POST', `/service-stack/${id}/app-version`, appVersionSchema, {
    name: 'belay-agent',
  });
  await api.upload(version.uploadUrl ?? '', archive);
  await enrollment.revoke(host);
  const { token, ...control } = await enrollment.invite(host);
  await project.setVariable(id, 'BELAY_JOIN_TOKEN', token.reveal(), true);
  progress(`Zerops is deploying service ${name}, whose agent must reach ${control.urls.join(', ')}`);
  await project.run('PUT', `/app-version/${version.id}/deploy`, {
    zeropsYaml: yaml(control),
    zeropsYamlSetup: name,
  });
  const status = await api.until(`the deployment of ${name}`, PROCESS_LIMIT, async () => {
    const current = await api.get(`/app-version/${version.id}`, appVersionSchema);
    return !/^(WAITING_TO_DEPLOY|PREPARING_RUNTIME|DEPLOYING)$/.test(current.status) && current.status;
  });
  if (status !== 'ACTIVE')
    throw new BelayError('PlatformFailed', `the deployment of Zerops service ${name} ended as ${status}`);
}

/** Zerops may not wait for a clean shutdown. An agent that fails to stop its member does not prevent the deletion. */
export async function stopMember(
  agents: Agents,
  job: Job,
  { id: serviceId, host, clusterUid }: ResourceRef,
): Promise<void> {
  const operation = { kind: 'deleteRuntime', id: `${job.stepId}/stop`, serviceId, clusterUid } as const;
  await onAgent(agents, job, host, operation, STOP_LIMIT).catch((error: unknown) => {
    if (asBelayError(error).code === 'StaleEpoch') throw error;
  });
}

async function onAgent(
  agents: Agents,
  job: Job,
  host: string,
  operation: HostOperation,
  limit = PROCESS_LIMIT,
): Promise<void> {
  await agents.startOperation(host, operation, job.fence);
  await job.project.api.until(`the agent of ${host}`, limit, async () => {
    const facts = await agents.operation(host, operation.id);
    if (facts.kind === 'failed') throw new BelayError(facts.code, facts.message);
    if (facts.kind === 'running') job.progress(facts.detail);
    return facts.kind === 'succeeded';
  });
}
