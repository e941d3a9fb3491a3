/** Claims that were deleted while a pod uses them. Kubernetes keeps such a claim, and its data, only until that pod ends. */
import { commandLine } from '../../base/commandLine.ts';
import type { Risk } from '../../model/kinds/risk.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import { type Goal, lagging } from './automationConfig.ts';
import type { Database } from './database.ts';
import { merge } from './merge.ts';
import { idOf, isDeleting, type KubeObject, range, STATEFULSET_LABEL } from './objects.ts';
import { isReady } from './pods.ts';
import type { AutomationConfig, Claim, Pod, ReplicaSetConfig } from './shapes.ts';

/** On a deleted claim: the operator may replace its pod. */
export const RELEASE_ANNOTATION = 'belay.dev/release';
export const CLAIM_TERMINATING = 'ClaimTerminating';

export interface TerminatingClaim {
  readonly claim: Claim;
  /** The pods that keep it. */
  readonly pods: readonly Pod[];
  readonly released: boolean;
}

const nameOf = ({ metadata }: KubeObject): string => metadata.name;

export const claimNames = (pod: Pod): readonly string[] =>
  (pod.spec?.volumes ?? []).flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []);

/** Only a scheduled pod keeps a claim. One that is being deleted leaves nothing to hold. */
const keeps = (pod: Pod, claim: Claim): boolean =>
  !isDeleting(pod) && pod.spec?.nodeName !== undefined && claimNames(pod).includes(nameOf(claim));

export const terminatingClaims = (
  pods: readonly Pod[],
  claims: readonly Claim[],
): readonly TerminatingClaim[] =>
  claims
    .filter((claim) => isDeleting(claim) && claim.spec?.volumeName !== undefined)
    .map((claim) => ({
      claim,
      pods: pods.filter((pod) => keeps(pod, claim)),
      released: claim.metadata.annotations?.[RELEASE_ANNOTATION] === 'true',
    }))
    .filter((one) => one.pods.length > 0);

const usedBy = (terminating: readonly TerminatingClaim[], pod: string): readonly TerminatingClaim[] =>
  terminating.filter(({ pods }) => pods.some((one) => nameOf(one) === pod));

const losesData = (terminating: readonly TerminatingClaim[], pod: string): boolean =>
  terminating.some(({ claim }) => nameOf(claim) === `data-${pod}`);

/** A pod whose claim is released counts as outdated, so the rollout replaces it. */
export const outdatedIfReleased = (pod: Pod, terminating: readonly TerminatingClaim[]): KubeObject =>
  usedBy(terminating, nameOf(pod)).some(({ released }) => released)
    ? merge(pod, { metadata: { labels: { 'controller-revision-hash': 'released' } } })
    : pod;

export interface Deployment {
  readonly config: AutomationConfig;
  readonly goal: Goal;
  readonly pods: readonly Pod[];
  readonly terminating: readonly TerminatingClaim[];
}

export interface Hold {
  readonly pod: string;
  readonly message: string;
  /** False if it ends when the other members are healthy. */
  readonly needsUser: boolean;
}

/**
 * Why the pod must not be deleted, if it must not. A member's volume may go while a majority of its replica set is healthy
 * on other volumes that stay, because the member then copies the data again.
 */
export function holdOf(pod: Pod, { config, goal, pods, terminating }: Deployment): Hold | undefined {
  const name = nameOf(pod);
  const claims = usedBy(terminating, name).flatMap(({ claim, released }) => (released ? [] : nameOf(claim)));
  if (claims.length === 0) return undefined;
  const hold = (needsUser: boolean, why: string): Hold => ({
    pod: name,
    needsUser,
    message: `PersistentVolumeClaim ${claims.join(', ')} is being deleted and would go with pod ${name}${why}`,
  });
  // Ops Manager does not say which members have the data, and only the data volume is replicated.
  if (goal.belay === undefined || claims.some((claim) => claim !== `data-${name}`)) return hold(true, '');
  const set = replicaSetIn(config, pod.metadata.labels?.[STATEFULSET_LABEL]);
  const voters = (set?.members ?? []).filter((member) => member.votes !== 0);
  const staying = voters
    .filter((member) => !member.secondaryDelaySecs)
    .map((member) => member.host ?? '')
    .filter((host) => !losesData(terminating, host));
  if (staying.length === 0) return hold(true, ', and no other copy of the data would stay');
  if (staying.length * 2 <= voters.length) return hold(true, ', and most members would lose their data');
  if (goal.belay.phase === 'Suspended') return hold(true, ', while the other members are suspended');
  const serving = staying.filter(
    (host) =>
      pods.some((one) => nameOf(one) === host && isReady(one) && !isDeleting(one)) &&
      !lagging(config, goal).some((hostname) => hostname.startsWith(`${host}.`)),
  );
  return serving.length * 2 > voters.length
    ? undefined
    : hold(false, ', while too few other members are known to be healthy');
}

/** Found by its first member, because an adopted replica set has another name than its StatefulSet. */
const replicaSetIn = (
  config: AutomationConfig,
  statefulSet: string | undefined,
): ReplicaSetConfig | undefined =>
  config.replicaSets?.find((set) => set.members?.[0]?.host === `${statefulSet}-0`);

/** Scaling down deletes the data of the removed members, so most of the others must keep theirs. */
export function scaleDownHold(
  { groups }: Database,
  { config, terminating }: Pick<Deployment, 'config' | 'terminating'>,
): string | undefined {
  for (const { name, size, memberConfig } of groups) {
    const set = replicaSetIn(config, name);
    if ((set?.members ?? []).length <= size) continue;
    const voters = range(size).flatMap((i) => (memberConfig[i]?.votes === 0 ? [] : `${name}-${i}`));
    const doomed = voters.filter((pod) => losesData(terminating, pod));
    if (doomed.length * 2 >= voters.length)
      return `${name} is not scaled down, because PersistentVolumeClaim ${doomed.map((pod) => `data-${pod}`).join(', ')} of its remaining members is being deleted`;
  }
  return undefined;
}

/** A Replace discards the member's copy, and relies on those of its running peers. */
export function replacementHold(
  member: string,
  terminating: readonly TerminatingClaim[],
): string | undefined {
  const setOf = (pod: string): string => pod.replace(/-\d+$/, '');
  const isPeer = (pod: Pod): boolean =>
    nameOf(pod) !== member && setOf(nameOf(pod)) === setOf(member) && isReady(pod);
  const peer = terminating.find(
    ({ claim, pods, released }) =>
      !released && pods.some((pod) => isPeer(pod) && nameOf(claim) === `data-${nameOf(pod)}`),
  );
  return (
    peer &&
    `${member} is not replaced while PersistentVolumeClaim ${nameOf(peer.claim)} is being deleted; see status.remedies of the MongoDB`
  );
}

/**
 * A deletion cannot be withdrawn, so the remedy reserves the volume for the next claim of that name. `rolls`: the operator
 * replaces the pod of a released claim.
 */
export function claimRisk({ claim, pods }: TerminatingClaim, rolls: boolean): Risk {
  const { namespace, name, uid } = claim.metadata;
  const names = pods.map(nameOf);
  const holders = `pod ${names.join(', ')}`;
  const reservation = [
    // Repeating the command must not unbind the next claim.
    { op: 'test', path: '/spec/claimRef/uid', value: uid },
    { op: 'replace', path: '/spec/persistentVolumeReclaimPolicy', value: 'Retain' },
    { op: 'replace', path: '/spec/claimRef', value: { namespace, name } },
  ];
  const volume = claim.spec?.volumeName ?? '';
  const reserve = commandLine(
    'kubectl',
    'patch',
    'pv',
    volume,
    '--type=json',
    '-p',
    JSON.stringify(reservation),
  );
  // A StatefulSet recreates only the claims of its templates.
  const recreated = names.some((pod) => name.endsWith(`-${pod}`));
  const release =
    rolls && recreated
      ? kubectl(namespace, 'annotate', '--overwrite', 'pvc', name, `${RELEASE_ANNOTATION}=true`)
      : kubectl(namespace, 'delete', 'pod', ...names);
  const then = recreated ? '' : '; then create the claim again';
  return {
    reason: CLAIM_TERMINATING,
    object: `PersistentVolumeClaim/${idOf(claim)}`,
    message: `PersistentVolumeClaim ${idOf(claim)} is being deleted, and keeps its volume only until ${holders} ends`,
    remedies: [
      {
        action: 'KeepVolume',
        description: `to keep the data, reserve the volume for the next claim ${name} and restart ${holders}${then}`,
        command: `${reserve} && ${release}`,
        losesData: false,
      },
      {
        action: 'DiscardVolume',
        description: `if the deletion is intended, give up the volume of ${name}${then}`,
        command: release,
        losesData: true,
      },
    ],
  };
}
