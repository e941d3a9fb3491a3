/** The edits and operations that users request during a run. */
import type { Rng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import type { Site } from '../../src/model/kinds/sites.ts';
import type { ClusterPlan } from './scenario.ts';

export type EditKind =
  | { readonly kind: 'user'; readonly user: string }
  | { readonly kind: 'userRoles'; readonly user: string }
  | { readonly kind: 'password'; readonly user: string }
  | { readonly kind: 'dropUser'; readonly user: string }
  | { readonly kind: 'suspend'; readonly on: boolean }
  | { readonly kind: 'pause'; readonly on: boolean }
  | { readonly kind: 'delete' }
  | { readonly kind: 'recreate' }
  | { readonly kind: 'roles'; readonly name: string }
  | { readonly kind: 'members'; readonly members: number }
  | {
      readonly kind: 'config';
      readonly value: number;
      readonly bad: boolean;
      readonly options?: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: 'snapshot' | 'cancelSnapshot'; readonly name: string }
  | { readonly kind: 'tls'; readonly mode: ClusterPlan['tlsMode'] }
  | { readonly kind: 'memory'; readonly gib: number }
  | { readonly kind: 'version'; readonly version: string }
  | {
      readonly kind: 'operation';
      readonly name: string;
      readonly type: OperationType;
      /** Selects the member, modulo the number of members at that time. */
      readonly which: number;
    }
  | { readonly kind: 'cancel'; readonly name: string }
  | { readonly kind: 'memberConfig'; readonly rows: readonly MemberSetting[] }
  | { readonly kind: 'sites'; readonly sites: readonly Site[] }
  /** Scales one component of a sharded cluster. */
  | {
      readonly kind: 'counts';
      readonly part: 'shards' | 'shardMembers' | 'configServers' | 'routers';
      readonly to: number;
    }
  | { readonly kind: 'routerConfig'; readonly value: number; readonly bad: boolean }
  | { readonly kind: 'changeType' };

/** The `memberConfig` of one member. */
type MemberSetting = 'usual' | 'preferred' | 'tagged' | 'hidden' | 'last' | 'voteless';
const MILD: readonly MemberSetting[] = ['usual', 'usual', 'preferred', 'tagged'];
/** At most one member gets one of these, so that the set tolerates a restart. */
const SPECIAL: readonly MemberSetting[] = ['hidden', 'last', 'voteless'];

export const OPERATION_TYPES = [
  'Restart',
  'RestartOne',
  'Replace',
  'Move',
  'RotateTLS',
  'RotateUsers',
  'RaiseFCV',
  'Suspend',
  'Resume',
] as const;
type OperationType =
  (typeof OPERATION_TYPES)[number] | 'StartBalancer' | 'StopBalancer' | 'Switchover' | 'Resync';

export type Edit = EditKind & { readonly at: Millis; readonly cluster: string };

/** Draws the edits of every database. Most suspensions and pauses are reverted later. */
export function drawEdits(rng: Rng, clusters: readonly ClusterPlan[], faultsEndAt: Millis): readonly Edit[] {
  const edits: Edit[] = [];
  for (const cluster of clusters) {
    const add = (at: Millis, edit: EditKind): void => {
      if (at < faultsEndAt) edits.push({ ...edit, at, cluster: cluster.name });
    };
    for (let user = 0; user < cluster.users; user++)
      add(cluster.createdAt + rng.below(5 * SECOND), { kind: 'user', user: `app${user}` });
    const count = rng.below(5);
    for (let index = 0; index < count; index++) {
      const at = cluster.createdAt + 200 + rng.below(rng.chance(0.4) ? 6 * SECOND : faultsEndAt);
      drawOne(rng, cluster, at, add);
    }
  }
  return edits.sort((a, b) => a.at - b.at);
}

/** Draws operations, and cancels some of them. */
export function drawOperations(
  rng: Rng,
  clusters: readonly ClusterPlan[],
  faultsEndAt: Millis,
): readonly Edit[] {
  const edits: Edit[] = [];
  for (const { name: cluster, createdAt } of clusters) {
    const count = rng.chance(0.45) ? 1 + rng.below(3) : 0;
    for (let index = 0; index < count; index++) {
      const name = `${cluster}-op${index}`;
      const at = Math.min(faultsEndAt - 200, createdAt + rng.below(faultsEndAt));
      edits.push({
        kind: 'operation',
        cluster,
        at,
        name,
        type: rng.pick(OPERATION_TYPES),
        which: rng.below(7),
      });
      if (rng.chance(0.2))
        edits.push({
          kind: 'cancel',
          cluster,
          name,
          at: Math.min(faultsEndAt - 100, at + rng.below(15 * SECOND)),
        });
    }
  }
  return edits;
}

/** Draws changes of `memberConfig`. */
export function drawMemberConfigs(
  rng: Rng,
  clusters: readonly ClusterPlan[],
  faultsEndAt: Millis,
): readonly Edit[] {
  return clusters.flatMap(({ name: cluster, createdAt, members }): readonly Edit[] => {
    if (members < 3 || !rng.chance(0.3)) return [];
    const draw = (): Edit => {
      const rows = Array.from({ length: members }, () => rng.pick(MILD));
      const special = rng.pick(SPECIAL);
      if (special !== 'voteless' || members > 3) rows[rng.below(members)] = special;
      const at = Math.min(faultsEndAt - 300, createdAt + rng.below(faultsEndAt));
      return { kind: 'memberConfig', cluster, at, rows };
    };
    return rng.chance(0.4) ? [draw(), draw()] : [draw()];
  });
}

function drawOne(
  rng: Rng,
  cluster: ClusterPlan,
  at: Millis,
  add: (at: Millis, edit: EditKind) => void,
): void {
  const user = `app${rng.below(Math.max(1, cluster.users))}`;
  const later = at + 500 + rng.below(20 * SECOND);
  switch (rng.below(13)) {
    case 0:
      add(at, { kind: 'user', user: `late${rng.below(3)}` });
      return;
    case 1:
      add(at, { kind: 'userRoles', user });
      return;
    case 2:
      add(at, { kind: 'password', user });
      return;
    case 3:
      add(at, { kind: 'dropUser', user });
      return;
    case 4:
      add(at, { kind: 'suspend', on: true });
      if (rng.chance(0.8)) add(later, { kind: 'suspend', on: false });
      return;
    case 5:
      add(at, { kind: 'pause', on: true });
      if (rng.chance(0.8)) add(later, { kind: 'pause', on: false });
      return;
    case 6:
      add(at, { kind: 'delete' });
      if (rng.chance(0.5)) add(later, { kind: 'recreate' });
      return;
    case 7:
      add(at, { kind: 'roles', name: 'reader' });
      return;
    case 8:
      add(at, { kind: 'members', members: rng.pick([1, 3, 3, 5, 7]) });
      return;
    case 9:
      add(at, { kind: 'config', value: 1 + rng.below(4), bad: rng.chance(0.15) });
      if (rng.chance(0.5)) add(later, { kind: 'config', value: 1 + rng.below(4), bad: false });
      return;
    case 10:
      add(at, { kind: 'tls', mode: rng.pick(['disabled', 'allowTLS', 'preferTLS', 'requireTLS']) });
      return;
    case 11:
      add(at, { kind: 'memory', gib: 1 + rng.below(4) });
      return;
    default:
      add(at, { kind: 'version', version: rng.pick(['8.0.32-14', '8.0.29-13', '7.0.43-23']) });
  }
}
