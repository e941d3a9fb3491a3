/**
 * The belay.dev/v1 fields that a mongodb.com/v1 MongoDB also accepts, because Belay's errors and conditions advise setting
 * them. The CRD, the converter, the field table, the operator and the automation config all derive from this list.
 */

import { applied, everywhere, ignored, noEffect, type Row, refused, row } from './fieldRow.ts';

const NOT_OPS_MANAGER = ignored('has no effect with Ops Manager');
const withBelay = (text: string): Pick<Row, 'effects'> => row(applied(text), applied(text), NOT_OPS_MANAGER);
const onlyBelay = (text: string): Pick<Row, 'effects'> =>
  row(applied(text), applied(text), refused('is not supported with Ops Manager; remove this field'));

/** The operator sends these fields unchanged to the control plane, in `belay.spec` of the automation config. */
export const FORWARDED_FIELDS = {
  maintenance: {
    ...withBelay('windows, limits, and permission for downtime and for the removal of shards'),
    fields: {
      maxParallelShards: withBelay(
        '[restarts shards in parallel](../tasks/sharded.md#restart-shards-in-parallel)',
      ),
      patches: onlyBelay('[applies patch releases](../tasks/patches.md), unless the pods are static'),
      evictAfter: row(
        refused('applies only to pods on Kubernetes; remove this field'),
        applied(
          '[evicts pods from an unreachable node](../tasks/kubernetes-pods.md#let-the-storage-move-a-pod)',
        ),
      ),
      autoReplaceAfter: row(
        applied('replaces an unreachable member'),
        refused('Kubernetes reschedules members itself; remove this field'),
      ),
    },
  },
  timing: {
    ...withBelay('delays and time limits, such as those of automatic patches'),
    fields: {
      shutdownTimeout: row(
        applied('time for a shutdown'),
        refused('is not supported in pods; remove this field'),
      ),
    },
  },
  deletionProtection: everywhere('refuses the deletion of the database'),
  acceptLoss: withBelay('[accepts what a change loses](losses.md)'),
  paused: withBelay('Belay makes no changes'),
  suspend: withBelay('stops the processes and keeps their data'),
  initialSync: withBelay(
    '[seeds new members from a snapshot](../tasks/members.md#seed-members-from-a-snapshot)',
  ),
  dataSource: withBelay('backup to create the database from'),
  dataAccess: withBelay('[data access for assistants](../tasks/mcp.md)'),
  sites: {
    ...onlyBelay('[sites or zones in order of preference](../tasks/sites.md)'),
    fields: {
      votes: row(
        applied('members that vote'),
        refused('is not supported in pods, where all members of a site vote; remove this field'),
      ),
    },
  },
  replicaSetSettings: onlyBelay('election settings and custom write concerns'),
  adoption: onlyBelay('[takes over a running replica set](../tasks/kubernetes-adopt.md)'),
  migration: onlyBelay('[copies another deployment into the new database](../tasks/migrate.md)'),
} satisfies Record<string, Row>;

/** The operator applies the fields that it does not forward, or they have no effect on Kubernetes. */
export const BELAY_FIELDS = {
  port: everywhere('port of the processes; `net.port` in the options is equivalent'),
  placement: row(
    applied('hosts of the members'),
    noEffect('set affinity or nodeSelector in the pod template'),
  ),
  listenOn: row(
    applied('[addresses that members listen on](security.md#listening-addresses)'),
    noEffect('a member listens on the addresses of its pod'),
  ),
  exposure: row(applied('[public routes](../tasks/expose.md)'), noEffect('use spec.externalAccess')),
  resources: row(
    applied('CPU and memory of each member'),
    applied('limits of the database container, unless a pod spec sets them'),
  ),
  storage: row(
    applied('data volume of each member'),
    applied('size and class of the claims, unless a pod spec sets them'),
  ),
  replicaSetName: onlyBelay('name of the replica set, if it differs from that of the resource; immutable'),
  ...FORWARDED_FIELDS,
} satisfies Record<string, Row>;
