/** Reads the stored versions of a project's automation config. */

import { BelayError } from '../../../base/error.ts';
import type { Loose } from '../../../model/schema/paths.ts';
import type { ApiDeps } from '../../deps.ts';
import { withDefaults } from './config.ts';
import { type Goal, type Project, projectNotFound, projectSecrets, readProject } from './projects.ts';
import { withRestoredMark } from './restored.ts';

export interface Published {
  readonly config: Loose;
  /** Sub-resources by name, such as monitoringAgentConfig. */
  readonly resources: Readonly<Record<string, Loose>>;
}

export const configSecret = (id: string, { version, restored, revision }: Goal): string =>
  `${projectSecrets(id)}${restored?.version ?? version}-${revision}`;

/** Throws `Conflict` if a newer version has replaced the project's. */
export async function readPublished(
  { secrets }: Pick<ApiDeps, 'secrets'>,
  { id, goal }: Project,
): Promise<Published> {
  if (goal.revision === null) return { config: withDefaults({}), resources: {} };
  const stored = await secrets.get(configSecret(id, goal));
  if (stored === null) throw new BelayError('Conflict', 'the automation config was changed concurrently');
  return withRestoredMark(JSON.parse(stored.reveal()), goal);
}

export async function readLatest(
  deps: Pick<ApiDeps, 'store' | 'secrets'>,
  project: Project,
): Promise<Published & { readonly version: number }> {
  try {
    return { ...(await readPublished(deps, project)), version: project.goal.version };
  } catch (error) {
    const latest = await readProject(deps.store, project.id);
    if (latest === null) throw projectNotFound(project.id);
    if (latest.goal.version === project.goal.version) throw error;
    return readLatest(deps, latest);
  }
}

/** Deletes replaced versions and those that lost a race. A higher version may be about to become current. */
export async function pruneConfigs({ secrets }: ApiDeps, { id, goal }: Project): Promise<void> {
  const prefix = projectSecrets(id);
  for (const name of await secrets.list(prefix))
    if (name !== configSecret(id, goal) && Number.parseInt(name.slice(prefix.length), 10) <= goal.version)
      await secrets.delete(name);
}
