/**
 * Validates and stores a project's automation config. Each version is encrypted under a new name, and one conditional
 * write of the project makes it current. The project's reconciler then writes the objects.
 */

import { belay } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import { BelayError, hasCode, type Problem } from '../../base/error.ts';
import { lossProblem, refusedAmong } from '../../base/losses.ts';
import type { Loss, LossKind } from '../../base/lossKinds.ts';
import { secret } from '../../base/secret.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import { seriesOf } from '../../model/index.ts';
import { addedAcceptances } from '../../model/kinds/acceptLoss.ts';
import { protectedText } from '../../model/kinds/deletion.ts';
import { booleanAt, type Loose, listAt, mapAt, textAt } from '../../model/schema/paths.ts';
import { randomId } from '../core/records.ts';
import type { ApiDeps } from '../deps.ts';
import { configSchema, withDefaults } from '../features/projects/config.ts';
import { ApiError, invalidConfig, parse, problemText } from '../features/projects/errors.ts';
import {
  deploymentName,
  type Goal,
  type ProcessRequest,
  type Project,
  updateProject,
} from '../features/projects/projects.ts';
import { configSecret, type Published, readPublished } from '../features/projects/published.ts';
import { admit } from '../objects/admission.ts';
import { deletionLosses, refuseDocument, withFieldRemedies } from '../objects/losses.ts';
import { applyDocument } from '../objects/objects.ts';
import { upgradeWarnings } from '../objects/rehearsals.ts';
import { databaseName, readDeployment } from './deployment.ts';
import { databaseOf, managerFor, ownObject, referenceProblems } from './objects.ts';
import { operationProblems } from './processOperations.ts';
import { nextRequests, sameAddress } from './processRequests.ts';
import { atOrigin, documentFor, type Translation, translate } from './translate.ts';
import { LOG_ROTATION, unsupportedChanges } from './unsupported.ts';
import { withHashedPasswords } from './users.ts';

export interface PublishResult extends Published {
  readonly version: number;
  readonly changed: boolean;
}

/** A change of the published config. Both functions run again after a concurrent change, and throw to refuse. */
interface Edit {
  readonly edit: (current: Published, goal: Goal) => Published;
  /** Runs only if the edit changes something. */
  readonly beforeChange?: (goal: Goal) => void;
  /** The losses that the request is for. */
  readonly acceptLoss?: readonly LossKind[];
}

/** An unchanged or refused document causes no write. */
export async function publish(
  deps: ApiDeps,
  id: string,
  { edit, beforeChange, acceptLoss = [] }: Edit,
): Promise<PublishResult> {
  let result = { config: {}, resources: {}, changed: false };
  const updated = await updateProject(deps.store, id, async (project) => {
    const current = await readPublished(deps, project);
    const { config: given, resources } = edit(current, project.goal);
    const input = await withBelaySection(deps, project, given, current.config);
    const users = (config: Loose) => parse(configSchema, config, invalidConfig).auth.usersWanted;
    const next = {
      config: withDefaults(await withHashedPasswords(input, users(input), users(current.config))),
      resources,
    };
    result = { ...next, changed: !equalValues(next, current) };
    if (!result.changed) return {};
    beforeChange?.(project.goal);
    const translation = translate(next.config, project);
    const { requests, problems } = nextRequests(project, current.config, next.config, deps.clock.now());
    problems.push(...unsupportedChanges(current.config, input));
    const removes = translation === null && project.goal.processes.length > 0;
    if (removes && booleanAt(current.config, 'belay', 'spec', 'deletionProtection'))
      problems.push({
        path: 'processes',
        message: `${protectedText(project.database ?? '')}; first set belay.spec.deletionProtection to false, in a request of its own`,
      });
    if (problems.length > 0) throw invalidConfig(problems);
    const risks =
      translation === null
        ? await checkRemoval(deps, project, next.config)
        : await checkAdmission(deps, project, translation, requests, acceptLoss);
    const goal = { ...nextGoal(project, translation, next, risks), requests };
    await deps.secrets.put(configSecret(id, goal), secret(JSON.stringify(next)));
    return { goal, database: translation?.name ?? project.database };
  });
  return { ...result, version: updated.goal.version };
}

/** Typed clients drop the sections that they do not know, so a document without `belay` keeps the stored one. */
async function withBelaySection(
  deps: ApiDeps,
  project: Project,
  given: Loose,
  stored: Loose,
): Promise<Loose> {
  if (given['belay'] != null) return given;
  const { belay: _, ...document } = given;
  if (stored['belay'] == null) return document;
  // `restored` ends with the next PUT.
  const { restored: __, ...section } = mapAt(stored, 'belay');
  if (listAt(given, 'processes').length === 0) return { ...document, belay: section };
  const { deleteData: ___, ...lasting } = section;
  return (await replacesDatabase(deps, project, given)) ? document : { ...document, belay: lasting };
}

/** A new database must not inherit the settings of a removed one, such as the backup that it was cloned from. */
async function replacesDatabase({ store }: ApiDeps, project: Project, given: Loose): Promise<boolean> {
  if (project.database === null || project.goal.processes.length > 0) return false;
  const deployment = readDeployment(parse(configSchema, given, invalidConfig), []);
  const resumes = deployment !== null && databaseName(deployment) === project.database;
  return !resumes || (await databaseOf(store, project)) === null;
}

function nextGoal(
  { goal, status }: Project,
  translation: Translation | null,
  { resources }: Published,
  risks: readonly Problem[],
): Goal {
  const { processes = [], warnings = [], featureCompatibilityVersion = null } = translation ?? {};
  const former = [...goal.processes, ...(status.achieved.version === goal.version ? [] : goal.removed)];
  const rotations = Object.keys(resources).filter((name) => name.endsWith('LogRotateConfig'));
  return {
    version: goal.version + 1,
    revision: randomId(),
    processes,
    removed: former.filter((old) => !processes.some((process) => sameAddress(process, old))),
    featureCompatibilityVersion,
    ...(translation !== null && { deployment: translation.deployment }),
    warnings: [
      ...[...warnings, ...risks].map(problemText),
      ...rotations.map((name) => `${name}: has no effect: ${LOG_ROTATION}`),
    ],
  };
}

/** Refuses a config without processes whose `deleteData` loses more than the volumes. */
async function checkRemoval(deps: ApiDeps, project: Project, config: Loose): Promise<readonly Problem[]> {
  const database = booleanAt(config, 'belay', 'deleteData') ? await databaseOf(deps.store, project) : null;
  if (database?.metadata.deletionTimestamp !== null) return [];
  const acceptLoss = addedAcceptances(database.spec, mapAt(config, 'belay', 'spec'));
  const losses = withFieldRemedies(
    await deletionLosses(deps, database, { keepVolumes: false, acceptLoss }),
    database.spec,
  );
  const problems = refusedAmong(losses).map((loss) => lossProblem({ ...loss, path: 'belay.deleteData' }));
  if (problems.length > 0) throw invalidConfig(problems, losses);
  return [];
}

/** Returns the warnings about what the config loses, and about an upgrade whose rehearsal did not pass. */
async function checkAdmission(
  deps: ApiDeps,
  project: Project,
  translation: Translation,
  requests: readonly ProcessRequest[],
  acceptLoss: readonly LossKind[],
): Promise<readonly Problem[]> {
  const { name, exactVersion, origins, users } = translation;
  const current = await ownObject(deps.store, project, 'MongoDB', name);
  const document = documentFor(translation, current);
  checkSequence(project, translation, current);
  const conditions = {
    dryRun: true,
    by: null,
    manager: managerFor(project, 'MongoDB'),
    exactVersion,
    acceptLoss,
  };
  // Admission would describe another tenant's backup, so references come first.
  const references = await referenceProblems(deps.store, project, document['spec'], current);
  let admitted: StoredObject<'MongoDB'> | null = null;
  let risks: readonly Problem[] = [];
  let losses: readonly Loss[] | undefined;
  const refused =
    references.length > 0
      ? references
      : await problemsOf(async () => {
          const { object, losses: listed = [] } = await applyDocument(
            deps,
            document,
            project.namespace,
            conditions,
          );
          if (isKind(object, 'MongoDB')) admitted = object;
          losses = listed;
          refuseDocument(listed, true);
          // The project's warnings last until its next version, so they leave out what a field says in so many words.
          const accepted = listed.filter(({ intended }) => !intended).map(lossProblem);
          risks = [...accepted, ...upgradeWarnings(deps, current, object)];
        });
  const problems = [
    ...(await operationProblems(deps, project, admitted, translation.processes, requests)),
    ...refused.map((p) => atOrigin(origins, p)),
    ...fcvProblems(project.goal, translation, current),
  ];
  // The names of users derive from the database's.
  for (const user of refused.some(({ path }) => path === 'metadata.name') ? [] : users) {
    const found = await problemsOf(() => admit(user.document, null, deps.clock.now()));
    problems.push(
      ...found.map((p) => atOrigin({ spec: user.path, 'spec.username': `${user.path}.user` }, p)),
    );
  }
  if (refused.length > 0 && current !== null && project.goal.processes.length === 0)
    problems.unshift({
      path: 'processes',
      message: `the removed database ${name} was retained and would be resumed; for a new one, choose another name, or discard the old one with Belay's CLI, for example in the control plane's pod: ${belay(project.namespace, 'delete', 'mongodb', name, '--yes')}`,
    });
  if (problems.length > 0) throw invalidConfig(problems, losses);
  return risks;
}

/** The reconciler carries out only the latest version, so a removal must be applied before another deployment follows. */
function checkSequence(
  project: Project,
  { deployment, origins }: Translation,
  current: StoredObject<'MongoDB'> | null,
): void {
  const { goal, status, database } = project;
  if (goal.processes.length > 0 && deploymentName(project) !== deployment) {
    const message = `this project runs ${deploymentName(project)}; remove its processes first, or create another project`;
    throw invalidConfig([atOrigin(origins, { path: 'metadata.name', message })]);
  }
  const removing = database !== null && goal.processes.length === 0 && status.appliedVersion !== goal.version;
  if (removing || current?.metadata.deletionTimestamp)
    throw new ApiError(409, 'DEPLOYMENT_BEING_REMOVED', `${database} is being removed; retry shortly`);
}

async function problemsOf(check: () => unknown): Promise<readonly Problem[]> {
  try {
    await check();
    return [];
  } catch (error) {
    if (error instanceof BelayError && error.problems.length > 0) return error.problems;
    if (!hasCode(error, 'AlreadyExists')) throw error;
    return [{ path: 'metadata.name', message: `${error.message}; ${error.fix}` }];
  }
}

function fcvProblems(
  goal: Goal,
  translation: Translation,
  current: StoredObject<'MongoDB'> | null,
): readonly Problem[] {
  const path = 'processes[0].featureCompatibilityVersion';
  const wanted = translation.featureCompatibilityVersion;
  const series = /^\d+\.\d+/.exec(textAt(translation.document, 'spec', 'version') ?? '')?.[0];
  if (wanted === null || series === undefined || wanted === series) return [];
  const actual = current?.status?.featureCompatibilityVersion ?? seriesOf(current?.spec.version ?? '');
  if (Number(wanted) < Number(series) && [actual, goal.featureCompatibilityVersion].includes(wanted))
    return [];
  const accepted = [...new Set([actual ?? series, series])].join(' or ');
  return [
    {
      path,
      message: `must be ${accepted}: it starts at the series of the version, and cannot be lowered or exceed it`,
    },
  ];
}
