/**
 * The shapes of the objects that the operator reads. Kubernetes or the control plane has validated these fields. What they
 * have not validated, such as a user's pod template or `spec.backup`, is read with the functions of paths.ts.
 */
import type * as k8s from '@kubernetes/client-node';
import type { MongodbComSpec } from '../../model/convert/mongodbComSchema.ts';
import type { Risk } from '../../model/kinds/risk.ts';
import type { Loose } from '../../model/schema/paths.ts';
import type { Kind, KubeObject, StringMap } from './objects.ts';

/** A type as it arrives in JSON: any field may be absent, and a time is a string. */
export type Json<T> = T extends Date
  ? string
  : T extends readonly (infer Item)[]
    ? readonly Json<Item>[]
    : T extends object
      ? { readonly [Key in keyof T]?: Json<T[Key]> | undefined }
      : T;

export type Pod = KubeObject<Json<k8s.V1PodSpec>, Json<k8s.V1PodStatus>>;
export type PodCondition = Json<k8s.V1PodCondition>;
export type StatefulSet = KubeObject<Json<k8s.V1StatefulSetSpec>, Json<k8s.V1StatefulSetStatus>>;
export type Claim = KubeObject<
  Json<k8s.V1PersistentVolumeClaimSpec>,
  Json<k8s.V1PersistentVolumeClaimStatus>
>;
export type ClaimTemplate = Json<k8s.V1PersistentVolumeClaim>;
export type KubeNode = KubeObject<Json<k8s.V1NodeSpec>>;
export type Lease = KubeObject<Json<k8s.V1LeaseSpec>>;
export type KubeEvent = KubeObject & Json<Pick<k8s.CoreV1Event, 'reason' | 'message'>>;
export type WebhookConfiguration = KubeObject & Json<{ webhooks: k8s.V1ValidatingWebhook[] }>;
/** A Secret or a ConfigMap. */
export type Content = KubeObject & { readonly data?: StringMap };

type Texts<Name extends string> = Record<Name, string>;

/** The fields of the custom resources that are read before the whole spec has been checked. */
interface SpecFields
  extends Pick<MongodbComSpec, 'opsManager' | 'cloudManager' | 'externalAccess' | 'security'>,
    Texts<'type' | 'credentials' | 'service' | 'clusterDomain' | 'member' | 'undo' | 'operation'> {
  mongodbResourceRef: Texts<'name' | 'namespace'>;
}

/** The fields that the operator reads back from the status that it has written. */
interface StatusFields
  extends Texts<'phase' | 'state' | 'message' | 'lastTransition' | 'projectId' | 'link'>,
    Texts<'featureCompatibilityVersion' | 'mongodb' | 'connectionStringSecretName' | 'podImage'>,
    Record<'observedGeneration' | 'runningGeneration', number>,
    Record<'warnings' | 'configuredRoles' | 'configuredSettings', string[]> {
  conditions: Texts<'type' | 'status' | 'reason' | 'message' | 'lastTransitionTime'>[];
  adoption: Texts<'stage'>;
  architecture: Texts<'mode'>;
  defaults: { revision: number; specHash: string };
  internalClusterDeferred: boolean;
  otherObjects: (Texts<'kind' | 'name' | 'summary' | 'state'> & { dataSource?: boolean })[];
  replaced: Texts<'claimUid' | 'podUid'>;
  risks: Risk[];
}

export type ResourceStatus = Loose & Json<StatusFields>;
/** One of the custom resources that the operator reconciles. */
export type Resource = KubeObject<Loose & Json<SpecFields>, ResourceStatus>;

interface Shapes
  extends Record<'MongoDB' | 'MongoDBUser' | 'Backup', Resource>,
    Record<'Secret' | 'ConfigMap', Content> {
  Node: KubeNode;
  Pod: Pod;
  StatefulSet: StatefulSet;
  PersistentVolumeClaim: Claim;
  Lease: Lease;
}
export type ObjectOf<K extends Kind> = [K] extends [keyof Shapes] ? Shapes[K] : KubeObject;

interface Process
  extends Texts<'name' | 'hostname' | 'processType' | 'version' | 'featureCompatibilityVersion'> {
  args2_6: { net: { port: number; tls: Texts<'mode'> }; replication: Texts<'replSetName'> };
}

export type ReplicaSetConfig = Json<{
  _id: string;
  members: { _id: number; host: string; votes: number; secondaryDelaySecs: number; horizons: StringMap }[];
}>;

/** A project's automation config has many more fields, which the operator keeps as they are. */
export type AutomationConfig = Loose &
  Json<{
    processes: Process[];
    replicaSets: ReplicaSetConfig[];
    sharding: { name: string; shards: Texts<'_id'>[] }[];
    tls: Texts<'clientCertificateMode'>;
    auth: {
      usersWanted: { user: string; db: string; belayRetained: boolean }[];
      deploymentAuthMechanisms: string[];
    };
    roles: Texts<'role' | 'db'>[];
    belay: {
      name: string;
      keyFile: string;
      migrationSource: StringMap;
      restored: boolean;
      exactVersion: boolean;
      exposed: boolean;
      spec: MongodbComSpec;
    };
  }>;
