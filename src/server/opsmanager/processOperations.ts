/** Carries out restart and resync requests as Operations. */

import { hasCode, ignoring, type Problem } from '../../base/error.ts';
import { keyOf } from '../../engine/informer.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { OperationSpec } from '../../model/index.ts';
import type { MemberStatus } from '../../model/kinds/mongodbStatus.ts';
import { hasEnded } from '../../mongodb/effects/core/operationObjects.ts';
import { operationRefusal } from '../../mongodb/plan/operations.ts';
import { derivedId } from '../core/records.ts';
import type { ApiDeps } from '../deps.ts';
import { createOperation } from '../features/operations/service.ts';
import type {
  ProcessAddress,
  ProcessRequest,
  Project,
  ProjectStatus,
} from '../features/projects/projects.ts';
import { admitOperation, completed, deletionOf } from '../objects/operationDocuments.ts';
import { sceneOf } from '../objects/scene.ts';
import { databaseOf, managerFor, memberOf, metadataFor } from './objects.ts';
import {
  describeRequests,
  operationsOf,
  pendingRequests,
  REQUEST_FIELDS,
  sameAddress,
  sameTarget,
} from './processRequests.ts';

/** One Operation and the requests that it fulfils. */
interface Job {
  readonly name: string;
  readonly spec: OperationSpec;
  readonly requests: readonly [ProcessRequest, ...ProcessRequest[]];
  readonly members: readonly MemberStatus[];
}

/**
 * The restarts of one config version are one rolling restart, and each resync is an Operation of its own. A job is
 * left out until its processes are members.
 */
function jobsOf(database: StoredObject<'MongoDB'>, pending: readonly ProcessRequest[]): readonly Job[] {
  const { name, uid } = database.metadata;
  const groups = Map.groupBy(pending, (request) => (request.type === 'Restart' ? request.version : request));
  return [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const requests = [first, ...others] as const;
    const members = requests.flatMap(({ process }) => memberOf(database, process) ?? []);
    if (members.length < requests.length) return [];
    const names = members.map((member) => member.name);
    const { type, version } = first;
    const mongodbResourceRef = { name };
    const addresses = requests.map(({ process }) => `${process.hostname}:${process.port}`).sort();
    return {
      name: `${name}-${type.toLowerCase()}-${derivedId(uid, version, addresses).slice(0, 8)}`,
      spec:
        type === 'Restart'
          ? { type, mongodbResourceRef, members: names }
          : { type, mongodbResourceRef, member: names.join() },
      requests,
      members,
    };
  });
}

/** The requests that a PUT must refuse. `database` has the spec of that PUT, and is null if it was not admitted. */
export async function operationProblems(
  deps: ApiDeps,
  { goal }: Project,
  database: StoredObject<'MongoDB'> | null,
  processes: readonly ProcessAddress[],
  requests: readonly ProcessRequest[],
): Promise<readonly Problem[]> {
  if (database === null || requests.length === 0) return [];
  const problem = ({ type, process }: ProcessRequest, message: string): Problem => ({
    path: `processes[${processes.findIndex((other) => sameAddress(other, process))}].${REQUEST_FIELDS[type]}`,
    message,
  });
  const stopped = 'cannot be carried out while the processes are shut down; remove it, or keep them running';
  if (database.spec.suspend) return requests.map((request) => problem(request, stopped));
  const input = await sceneOf(deps, database);
  const added = requests.filter(({ version }) => version > goal.version);
  return jobsOf(database, added).flatMap(({ name, spec, requests: [first] }) => {
    const request = { uid: name, name, spec, createdAt: input.now, cancelRequested: false };
    const refusal = operationRefusal(input, request);
    return refusal === null ? [] : problem(first, refusal);
  });
}

/** Repairs come first, and the primary is last, so that it steps down once. */
const rankOf = ({ members }: Job): number =>
  members.some(({ health }) => health !== 'healthy') ? 0 : members[0]?.state === 'PRIMARY' ? 2 : 1;

/** Creates and cancels the project's Operations, and records their results. */
export async function runRequests(
  deps: ApiDeps,
  project: Project,
  checkLease: () => void,
): Promise<Pick<ProjectStatus, 'finished' | 'failure'>> {
  const { goal, status } = project;
  const database = await databaseOf(deps.store, project);
  if (database === null) return { finished: [], failure: null };
  const jobs = jobsOf(database, pendingRequests(project));
  const operations = new Map((await operationsOf(deps.store, project)).map((o) => [o.metadata.name, o]));
  for (const [name, operation] of operations) {
    const withdrawn = !jobs.some((job) => job.name === name);
    if (!withdrawn || hasEnded(operation) || operation.metadata.deletionTimestamp !== null) continue;
    const change = await deletionOf(deps, operation);
    checkLease();
    await deps.store.update(keyOf(operation), change).catch(ignoring('NotFound'));
  }
  const done: ProcessRequest[] = [];
  const failures: string[] = [];
  const fail = ({ requests }: Job, cause: string): void => {
    const field = REQUEST_FIELDS[requests[0].type];
    failures.push(
      `the ${describeRequests(requests)} did not succeed: ${cause}; set a new ${field} to try again, or remove it`,
    );
  };
  const isResync = ({ spec }: Job): boolean => spec.type === 'Resync';
  let resyncing = jobs.some((job) => {
    const operation = operations.get(job.name);
    return isResync(job) && operation !== undefined && operation.status?.state !== 'Succeeded';
  });
  for (const job of jobs.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    const operation = operations.get(job.name);
    if (operation?.status?.state === 'Succeeded') done.push(...job.requests);
    else if (operation !== undefined) {
      if (hasEnded(operation)) fail(job, `operation ${job.name}: ${operation.status?.message}`);
    } else if (!isResync(job) || !resyncing || rankOf(job) === 0) {
      // Healthy members are resynced one at a time, and not after a failure. A repair never waits for them.
      resyncing ||= isResync(job);
      const refusal = await startJob(deps, project, job, checkLease);
      if (refusal !== null) fail(job, refusal);
    }
  }
  const kept = (status.finished ?? []).filter(
    (old) =>
      goal.processes.some((process) => sameAddress(process, old.process)) &&
      !done.some((request) => sameTarget(request, old)),
  );
  return {
    finished: [...kept, ...done],
    failure: failures[0] === undefined ? null : { version: goal.version, message: failures[0] },
  };
}

/** Returns the reason if the Operation is refused. */
async function startJob(
  deps: ApiDeps,
  project: Project,
  { name, spec }: Job,
  checkLease: () => void,
): Promise<string | null> {
  try {
    const document = completed({ metadata: metadataFor(project, name), spec }, project.namespace);
    const admitted = await admitOperation(deps, document);
    await createOperation(deps, admitted, managerFor(project, 'Operation'), { checkLease });
    return null;
  } catch (error) {
    if (hasCode(error, 'Refused')) return error.message;
    throw error;
  }
}
