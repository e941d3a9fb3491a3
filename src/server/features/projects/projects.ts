/** Projects ("groups" in URLs) and their agent keys. */

import { createHash, randomBytes } from 'node:crypto';
import { ignoring, retryingOn } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { ObjectKey, Store, StoredObject } from '../../../engine/store.ts';
import type { Loose } from '../../../model/schema/paths.ts';
import { derivedId, isId, randomId, recordKey } from '../../core/records.ts';
import { ApiError, notFound } from './errors.ts';

export const PROJECT_KIND = 'OpsManagerProject';
/** For selecting a project's objects and Hosts. Only the manager annotation proves ownership. */
export const PROJECT_LABEL = 'belay.dev/project';
const WRITE_ATTEMPTS = 20;

export interface AgentKey {
  readonly id: string;
  readonly desc: string;
  readonly hash: string;
  readonly createdTime: Millis;
}

export interface ProcessAddress {
  readonly name: string;
  readonly hostname: string;
  readonly port: number;
}

/** A restart or resync of one process, requested by a timestamp in the automation config. */
export interface ProcessRequest {
  readonly type: 'Restart' | 'Resync';
  readonly process: ProcessAddress;
  readonly timestamp: string;
  /** The config version that made the request. */
  readonly version: number;
  readonly acceptedAt: Millis;
}

/** The part of the automation config that the status needs. It contains no secrets. */
export interface Goal {
  readonly version: number;
  /** Identifies the encrypted document; null until the first change. */
  readonly revision: string | null;
  /** From a restore until the next change: the version under which the document is stored, and the time of the copy. */
  readonly restored?: { readonly version: number; readonly copiedAt: Millis };
  readonly processes: readonly ProcessAddress[];
  /** Processes that left the config and may still be members. */
  readonly removed: readonly ProcessAddress[];
  readonly featureCompatibilityVersion: string | null;
  readonly warnings: readonly string[];
  /** The deployment's name in the config. Defaults to the database's. */
  readonly deployment?: string;
  /** Includes finished requests until the next version. */
  readonly requests?: readonly ProcessRequest[];
}

export interface ProjectSpec {
  readonly id: string;
  readonly name: string;
  readonly orgId: string;
  readonly namespace: string;
  readonly tags: readonly string[];
  readonly agentKeys: readonly AgentKey[];
  /** The name of the project's MongoDB. It stays set after the deployment is removed. */
  readonly database: string | null;
  readonly goal: Goal;
  readonly controlledFeature?: Loose;
}

export interface ProjectStatus {
  /** The last version whose objects were all written. */
  readonly appliedVersion: number;
  /** Names of the MongoDBUsers, including those being deleted. */
  readonly users: readonly string[];
  /** The last version that the deployment reached, and the names of its processes. */
  readonly achieved: { readonly version: number; readonly processes: readonly string[] };
  /** The last finished request of each process and type. */
  readonly finished?: readonly ProcessRequest[];
  /** Why a version could not be carried out. */
  readonly failure: { readonly version: number; readonly message: string } | null;
}

export interface Project extends ProjectSpec {
  readonly status: ProjectStatus;
}

declare module '../../../base/objectTypes.ts' {
  interface ObjectTypes {
    [PROJECT_KIND]: { spec: ProjectSpec; status: ProjectStatus };
  }
}

const INITIAL_STATUS: ProjectStatus = {
  appliedVersion: 1,
  users: [],
  achieved: { version: 1, processes: [] },
  failure: null,
};

export const deploymentName = ({ goal, database }: ProjectSpec): string | null => goal.deployment ?? database;

export const projectOf = ({ spec, status }: StoredObject<'OpsManagerProject'>): Project => ({
  ...spec,
  status: { ...INITIAL_STATUS, ...status },
});

/**
 * An id starts with a hash of the organisation and name, under which the project is stored, so names are unique and
 * both lookups are one read. The rest is random, so a recreated project has a new id.
 */
const HASH_LENGTH = 16;
export const projectKey = (id: string): ObjectKey<typeof PROJECT_KIND> =>
  recordKey(PROJECT_KIND, id.slice(0, HASH_LENGTH));
export const projectSecrets = (id: string): string => `opsmanager/projects/${id}/`;
export const projectNotFound = (id: string): ApiError => notFound(`project ${id}`, 'GROUP_NOT_FOUND');

async function readObject(
  store: Pick<Store, 'get'>,
  id: string,
): Promise<StoredObject<'OpsManagerProject'> | null> {
  const object = isId(id) ? await store.get(projectKey(id)) : null;
  return object !== null && projectOf(object).id === id ? object : null;
}

export async function readProject(store: Pick<Store, 'get'>, id: string): Promise<Project | null> {
  const object = await readObject(store, id);
  return object && projectOf(object);
}

export async function findProject(store: Store, orgId: string, name: string): Promise<Project | null> {
  const object = await store.get(projectKey(derivedId(orgId, name)));
  return object && projectOf(object);
}

export const listProjects = async (store: Store): Promise<readonly Project[]> =>
  (await listAll(store, PROJECT_KIND)).map(projectOf);

export async function createProject(
  store: Store,
  given: Omit<ProjectSpec, 'id' | 'database' | 'goal'>,
): Promise<Project> {
  const id = derivedId(given.orgId, given.name).slice(0, HASH_LENGTH) + randomId().slice(HASH_LENGTH);
  const goal: Goal = {
    version: 1,
    revision: null,
    processes: [],
    removed: [],
    featureCompatibilityVersion: null,
    warnings: [],
  };
  const spec: ProjectSpec = { ...given, id, database: null, goal };
  const created = await store
    .create({ ...projectKey(id), spec, status: INITIAL_STATUS })
    .catch(ignoring('AlreadyExists'));
  if (created !== undefined) return projectOf(created);
  throw new ApiError(409, 'GROUP_ALREADY_EXISTS', `project ${given.name} already exists`);
}

type Change = Partial<ProjectSpec> | 'delete';

/** Read-modify-write. `decide` runs again after a concurrent write. */
export async function updateProject(
  store: Store,
  id: string,
  decide: (project: Project) => Change | Promise<Change>,
): Promise<Project> {
  return retryingOn('Conflict', WRITE_ATTEMPTS, async () => {
    const object = await readObject(store, id);
    if (object === null) throw projectNotFound(id);
    const change = await decide(projectOf(object));
    const updated = await store.update(
      projectKey(id),
      change === 'delete' ? { delete: true } : { spec: { ...object.spec, ...change } },
      object.metadata.resourceVersion,
    );
    return projectOf(updated ?? object);
  });
}

const hashOf = (key: string): string => createHash('sha256').update(key).digest('hex');

export function newAgentKey(desc: string, now: Millis): { readonly key: string; readonly stored: AgentKey } {
  const id = randomId();
  const key = id + randomBytes(16).toString('hex');
  return { key, stored: { id, desc, hash: hashOf(key), createdTime: now } };
}

/** Null for an unknown project or a wrong or revoked key. */
export async function verifyAgentKey(
  store: Pick<Store, 'get'>,
  projectId: string,
  key: string,
): Promise<{ readonly projectId: string; readonly namespace: string; readonly keyId: string } | null> {
  const project = await readProject(store, projectId);
  const given = hashOf(key);
  const found = project?.agentKeys.find(({ hash }) => hash === given);
  return project && found ? { projectId, namespace: project.namespace, keyId: found.id } : null;
}
