/**
 * What each field of a mongodb.com/v1 MongoDB does on each target. The table produces the warnings and refusals of the
 * converter, the webhook and the operator, and the manual's page. A field without a row does not compile.
 */

import { NO_ARBITERS } from '../kinds/mongodbRules.ts';
import { BELAY_FIELDS } from './belayFields.ts';
import { KUBERNETES_ONLY } from './conversion.ts';
import { applied, type Effect, everywhere, ignored, noEffect, type Row, refused, row } from './fieldRow.ts';
import type { MongodbComSpec, PodSpec } from './mongodbComSchema.ts';

type Entry<T> = T extends readonly (infer Item)[] ? Item : T;
/** A section lists all its fields. A free-form one lists only those that differ from it. */
type Table<T> = { readonly [Key in keyof T]-?: Row & { readonly fields?: FieldsOf<T[Key]> } };
type FieldsOf<T> = unknown extends T ? Row['fields'] : Table<Entry<NonNullable<T>>>;

const inPods = (text: string) => row(ignored(KUBERNETES_ONLY), applied(text));
const NOT_SENT = noEffect('the operator does not pass it to Ops Manager; set it there');

const SHARDED = { types: ['ShardedCluster'] } as const;
const REPLICA_SET = { types: ['ReplicaSet'] } as const;

/** Fields of a StatefulSet spec that safe scaling and restarts depend on. */
export const RESERVED_STATEFULSET_FIELDS = [
  'replicas',
  'selector',
  'updateStrategy',
  'podManagementPolicy',
  'ordinals',
];

const VOLUME = {
  storage: everywhere('size of the data volume; it can grow'),
  storageClass: row(
    applied('becomes `storage.class`, which hosts warn about'),
    applied('StorageClass of the claim; immutable'),
  ),
  labelSelector: inPods('selector of the claim'),
};
const ONE_VOLUME = row(noEffect('a member has only one volume'));

const POD_SPEC: Table<PodSpec> = {
  cpu: row(applied('becomes `resources.cpu`'), applied('CPU limit of the database container')),
  memory: row(applied('becomes `resources.memory`'), applied('memory limit of the database container')),
  podTemplate: row(
    applied('the limits, or else the requests, of the database container become `resources`; the rest warns'),
    applied('merged into the pod template'),
  ),
  persistence: {
    fields: {
      single: { fields: VOLUME },
      multiple: {
        fields: {
          data: { ...everywhere('used if `single` is absent'), fields: VOLUME },
          journal: ONE_VOLUME,
          logs: ONE_VOLUME,
        },
      },
    },
  },
};
const podSpec = (text: string) => ({ ...everywhere(text), fields: POD_SPEC });

/** On hosts, the converter warns about the section as a whole. */
const inStatefulSet = (effect: Effect) => row(applied('warns'), effect);
const STATEFUL_SET: Table<NonNullable<MongodbComSpec['statefulSet']>> = {
  metadata: inStatefulSet(applied('labels and annotations of the StatefulSet')),
  spec: {
    ...row(
      applied('CPU, memory and the claim `data` become `resources` and `storage`; the rest warns'),
      applied('merged into the StatefulSet'),
    ),
    fields: {
      serviceName: { ...inStatefulSet(applied('replaces `service`')), types: ['Standalone', 'ReplicaSet'] },
      ...Object.fromEntries(
        RESERVED_STATEFULSET_FIELDS.map((field) => [field, inStatefulSet(noEffect('the operator sets it'))]),
      ),
    },
  },
};

const MEMBER_CONFIG = {
  votes: everywhere('votes of the member; a replica set needs 1, 3, 5 or 7 voters'),
  priority: everywhere('election priority'),
  tags: everywhere('tags of the member'),
  hidden: everywhere('hides the member from clients'),
  secondaryDelaySecs: everywhere('replication delay'),
  arbiterOnly: row(refused(NO_ARBITERS)),
};

const NO_AGENT = noEffect('Belay does not use the Ops Manager agent');
const AGENT = row(NO_AGENT, NO_AGENT, NOT_SENT);
const MULTI_CLUSTER = row(ignored('applies only to topology MultiCluster'));
const NO_OPS_MANAGER = noEffect('Belay replaces Ops Manager');

const component = (processes: string) => ({
  additionalMongodConfig: everywhere(`options of ${processes}`),
  agent: AGENT,
  clusterSpecList: MULTI_CLUSTER,
});
const dataComponent = (processes: string) => ({
  ...component(processes),
  memberConfig: { ...everywhere(`replaces the inherited list for ${processes}`), fields: MEMBER_CONFIG },
});

const notSent = (reason: string) => row(noEffect(reason), noEffect(reason), NOT_SENT);

const SECURITY: Table<NonNullable<MongodbComSpec['security']>> = {
  certsSecretPrefix: row(
    applied(
      'enables TLS with [supplied certificates](../tasks/certificates.md#supply-your-own-certificates)',
    ),
    applied('enables TLS with the Secrets `PREFIX-STATEFULSET-cert`'),
  ),
  tls: {
    fields: {
      enabled: row(
        applied('enables TLS; without a prefix, Belay issues the certificates'),
        applied('enables TLS; without a prefix, with the Secrets `STATEFULSET-cert`'),
      ),
      mode: everywhere(
        'TLS mode; `net.tls.mode` in the options is equivalent. Without any TLS setting, Belay gives a new database `preferTLS`, or `requireTLS` if it has public access',
      ),
      ca: row(
        applied('Secret with the key `ca-pem`; needs a prefix'),
        applied('ConfigMap with the key `ca-pem`'),
      ),
      additionalCertificateDomains: row(
        applied('added to the certificates that Belay issues'),
        applied('the certificates must cover `POD.DOMAIN`'),
      ),
    },
  },
  authentication: {
    fields: {
      enabled: row(
        applied('authentication is always on; anything but `true` warns'),
        undefined,
        applied('turns authentication on or off; without the section it is left as it is'),
      ),
      modes: everywhere('accepted mechanisms; LDAP and OIDC are refused'),
      requireClientTLSAuthentication: everywhere('rejects clients without a certificate; needs `requireTLS`'),
      ignoreUnknownUsers: row(
        noEffect('Belay never changes users that have no MongoDBUser'),
        undefined,
        applied('unless it is `true`, Ops Manager deletes users that it does not manage'),
      ),
      internalCluster: row(
        applied(
          '`X509` makes members [authenticate with certificates](../tasks/certificates.md#x509-between-members)',
        ),
        applied('the same, with the optional Secrets `PREFIX-STATEFULSET-clusterfile`'),
        NOT_SENT,
      ),
      agents: notSent('Belay manages the credentials of its agents'),
      ldap: notSent('LDAP is not supported'),
      oidcProviderConfigs: notSent('OIDC is not supported'),
    },
  },
  roles: everywhere('user-defined roles'),
  roleRefs: row(
    refused(
      'ClusterMongoDBRole is supported only in Kubernetes; copy the roles into spec.security.roles and remove roleRefs',
    ),
    applied('ClusterMongoDBRoles to create'),
  ),
};

export const FIELD_TABLE: Table<MongodbComSpec> = {
  type: everywhere('Standalone, ReplicaSet or ShardedCluster; immutable'),
  version: row(
    applied('that release; the members wait for it'),
    applied('that release; the pods wait for it'),
    applied('that release'),
  ),
  featureCompatibilityVersion: row(
    applied('must match the version at creation; later, use `belay raise-fcv`'),
    applied('must match the version at creation; raise it after an upgrade'),
    applied('the series of the version, or the one before it'),
  ),
  topology: row(ignored(KUBERNETES_ONLY), applied('only SingleCluster is accepted')),
  members: { ...everywhere('number of members'), ...REPLICA_SET },
  memberConfig: {
    ...everywhere('settings by member index'),
    types: ['ReplicaSet', 'ShardedCluster'],
    fields: MEMBER_CONFIG,
  },
  additionalMongodConfig: everywhere('options of mongod; those that Belay manages warn or are refused'),
  shardCount: { ...everywhere('number of shards; lowering it needs `maintenance.shardRemoval`'), ...SHARDED },
  mongodsPerShardCount: { ...everywhere('members of each shard'), ...SHARDED },
  configServerCount: { ...everywhere('number of config servers'), ...SHARDED },
  mongosCount: { ...everywhere('number of routers'), ...SHARDED },
  shard: { fields: dataComponent('the shards') },
  configSrv: { fields: dataComponent('the config servers') },
  mongos: { fields: component('the routers') },
  security: { fields: SECURITY },
  persistent: row(
    applied('data is always kept; `false` warns'),
    applied('`false` keeps the data in an emptyDir; immutable'),
  ),
  podSpec: podSpec('all pods'),
  shardPodSpec: { ...podSpec('pods of the shards'), ...SHARDED },
  shardSpecificPodSpec: { ...podSpec('pods of each shard, in order'), ...SHARDED },
  configSrvPodSpec: { ...podSpec('pods of the config servers'), ...SHARDED },
  mongosPodSpec: {
    ...podSpec('pods of the routers'),
    ...SHARDED,
    fields: { ...POD_SPEC, persistence: row(noEffect('mongos has no volume')) },
  },
  statefulSet: {
    ...row(applied('overrides `podSpec`; warns in a sharded cluster'), applied('all StatefulSets')),
    fields: STATEFUL_SET,
  },
  shardOverrides: {
    ...SHARDED,
    fields: {
      shardNames: everywhere('shards that the entry applies to'),
      members: everywhere('members of these shards'),
      ...dataComponent('these shards'),
      podSpec: podSpec('pods of these shards'),
      statefulSet: { ...everywhere('StatefulSets of these shards'), fields: STATEFUL_SET },
    },
  },
  service: inPods('name of the headless Service for clients; immutable'),
  clusterDomain: inPods('DNS domain in the hostnames; immutable'),
  connectivity: {
    ...everywhere('`replicaSetHorizons`: addresses for external clients; needs TLS'),
    ...REPLICA_SET,
  },
  externalAccess: {
    ...row(
      ignored(`${KUBERNETES_ONLY}; on hosts, use spec.exposure`),
      applied('a Service for each member or router'),
    ),
    fields: {
      externalDomain: inPods('names the members `POD.DOMAIN`; immutable'),
      externalService: inPods('merged into those Services'),
    },
  },
  duplicateServiceObjects: MULTI_CLUSTER,
  opsManager: row(NO_OPS_MANAGER, applied('the project ConfigMap')),
  cloudManager: row(NO_OPS_MANAGER, applied('another name for `opsManager`')),
  credentials: row(NO_OPS_MANAGER, applied('Secret with the API key')),
  logLevel: AGENT,
  agent: AGENT,
  prometheus: notSent('the control plane serves the metrics at /api/v1/metrics'),
  backup: row(
    applied('[backups](../tasks/backups.md); needs `storage`, and `mode` sets `enabled`'),
    undefined,
    NOT_SENT,
  ),
  ...BELAY_FIELDS,
};
