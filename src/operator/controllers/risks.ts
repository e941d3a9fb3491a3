/** Finds the deletions that endanger a MongoDB, and reports them in its status, in Events and to the control plane. */
import { equalValues } from '../../base/equal.ts';
import { MAX_RISKS, type Risk, riskWarning } from '../../model/kinds/risk.ts';
import { listAt, textAt } from '../../model/schema/paths.ts';
import { ignoreNotFound, messageOf } from '../http.ts';
import type { KubeClient } from '../kubernetes/client.ts';
import type { Project } from '../opsmanager/project.ts';
import { claimNames, claimRisk, type TerminatingClaim, terminatingClaims } from '../plan/claims.ts';
import { idOf } from '../plan/objects.ts';
import { operatorAt } from '../plan/ownership.ts';
import { reportedIn } from '../plan/reported.ts';
import { riskText, withRiskProblems, withRiskRemedies } from '../plan/risks.ts';
import type { Pod, Resource } from '../plan/shapes.ts';
import { type Outcome, unlessEmpty } from '../plan/status.ts';
import { serverOf } from '../plan/validate.ts';
import { reportPlacement } from './placement.ts';
import type { Reader } from './reader.ts';
import type { Scope } from './scope.ts';

/** By name, because a claim that was created by hand has no labels. */
export function cachedTerminating(reader: Reader, database: Resource): readonly TerminatingClaim[] {
  const pods = reader.related('Pod', idOf(database));
  const claims = [...new Set(pods.flatMap(claimNames))].flatMap(
    (name) => reader.get('PersistentVolumeClaim', `${database.metadata.namespace}/${name}`) ?? [],
  );
  return terminatingClaims(pods, claims);
}

/** For the moment before a pod is deleted, when the cache may not have a claim's deletion yet. */
export async function currentTerminating(client: KubeClient, pod: Pod): Promise<readonly TerminatingClaim[]> {
  const claims = await Promise.all(
    claimNames(pod).map((name) => client.get('PersistentVolumeClaim', pod.metadata.namespace, name)),
  );
  return terminatingClaims(
    [pod],
    claims.filter((claim) => claim !== undefined),
  );
}

/** Adds the report of risks to a reconcile, even if that ends early, as it does for an invalid spec or an unreachable control plane. */
export const withRisks =
  (reconcile: (scope: Scope) => Promise<Outcome>) =>
  async (scope: Scope): Promise<Outcome> => {
    const outcome = await reconcile(scope).catch(async (error) => {
      await report(scope);
      throw error;
    });
    const [risk] = await report(scope);
    return { ...outcome, message: outcome.message ?? (risk && riskWarning('DataAtRisk', risk)) };
  };

async function report(scope: Scope): Promise<readonly Risk[]> {
  const { resource, context, status } = scope;
  const isOwnServer = operatorAt(resource.status?.link ?? '') === context.election.identity.name;
  const risks = [
    ...cachedTerminating(scope, resource)
      .filter(({ released }) => !released)
      .map((claim) => claimRisk(claim, serverOf(resource) !== 'opsManager')),
    ...((isOwnServer && context.release?.risks) || []),
  ].slice(0, MAX_RISKS);
  const before = resource.status?.risks ?? [];
  if (isOwnServer && context.release?.failure) scope.warnings.push(context.release.failure);
  scope.warnings.unshift(...risks.map((risk) => riskWarning('DataAtRisk', risk)));
  if (risks.length + before.length > 0) {
    const reasons = before.map((risk) => risk.reason);
    const others = listAt('remedies' in status ? status : resource.status, 'remedies').filter(
      (remedy) => !reasons.includes(textAt(remedy, 'reason')),
    );
    status['remedies'] = unlessEmpty(withRiskRemedies(risks, others));
    status['risks'] = unlessEmpty(risks.map(({ reason, object, message }) => ({ reason, object, message })));
  }
  for (const risk of risks)
    if (!before.some((known) => known.object === risk.object))
      await scope.event('Warning', risk.reason, riskText(risk));
  const ofRelease = [
    isOwnServer ? context.release?.stranded : undefined,
    context.release?.unreachableWebhooks,
  ];
  const placement = await reportPlacement(
    scope,
    ofRelease.filter((risk) => risk !== undefined),
  );
  const problems = withRiskProblems(
    reportedIn({ ...resource.status, ...status }).problems,
    { DataAtRisk: risks, Placement: placement },
    reportedIn(resource.status).problems,
    Date.now(),
  );
  status['problems'] = unlessEmpty(problems);
  const project = context.sessions.get(resource.metadata.uid)?.project;
  if (project !== undefined) await notify(scope, project, risks, placement);
  return risks;
}

/** Sends the risks to the control plane. The control plane reports no risks, and takes none, until the project has a database. */
async function notify(
  scope: Scope,
  project: Project,
  risks: readonly Risk[],
  placement: readonly Risk[],
): Promise<void> {
  const known = project.knownRisks;
  // Without the members' votes, the placement is unknown, and no reason for a request.
  const knownPlacement = scope.status['memberStates'] && known.placement;
  const { upgradeRisks } = scope;
  const hasUpgradeRisks =
    upgradeRisks === undefined || equalValues(known.upgradeRisks ?? upgradeRisks, upgradeRisks);
  if (hasUpgradeRisks && equalValues([known.risks ?? risks, knownPlacement ?? placement], [risks, placement]))
    return;
  await scope
    .asLeader(project)
    .belay('PUT belay/risks', { body: { risks, placement, upgradeRisks } })
    .catch(ignoreNotFound)
    .catch((error) => scope.context.log.warn('cannot report risks', { error: messageOf(error) }));
}
