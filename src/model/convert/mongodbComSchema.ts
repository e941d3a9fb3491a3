import { z } from 'zod';
import { quotedText, someText, wholeNumber } from '../fields.ts';
import { backupSchema } from '../kinds/mongodbParts.ts';

// Field names, types and bounds of the operator's CRDs. Like the CRDs, objects allow unknown fields; the converter
// reports them.

const count = (): z.ZodInt => wholeNumber(0, 1_000);
const open = <Shape extends z.ZodRawShape>(shape: Shape) => z.looseObject(shape);
const anyMap = z.record(z.string(), z.unknown());
const textMap = z.record(z.string(), z.string());
const secretRef = open({ name: z.string().optional(), key: z.string().optional() });

/** A belay.dev/v1 field that is also accepted in mongodb.com/v1. It is validated after conversion. */
const extension = z.unknown().optional();

/** Belay's errors and conditions advise setting these fields, so they must work in either API version. */
export const SPEC_EXTENSIONS = {
  port: extension,
  maintenance: extension,
  placement: extension,
  exposure: extension,
  resources: extension,
  storage: extension,
  paused: extension,
  suspend: extension,
  dataSource: extension,
  dataAccess: extension,
} as const;

/** The same for a MongoDBUser. */
export const USER_EXTENSIONS = {
  mechanisms: extension,
  authenticationRestrictions: extension,
  customData: extension,
} as const;

const persistenceVolume = open({
  storage: z
    .string({ error: 'must be a quoted string such as "10Gi"' })
    .optional()
    .describe('Size of the volume. It can grow but not shrink.'),
  storageClass: z.string().optional().describe('StorageClass of the claim.'),
  labelSelector: anyMap.optional().describe('Selects the PersistentVolumes that the claim may bind.'),
});

/** Pod settings: only resources and the data volume are converted. */
export const podSpecSchema = open({
  persistence: open({
    single: persistenceVolume.optional().describe('One volume for data, journal and logs.'),
    multiple: open({
      data: persistenceVolume.optional(),
      journal: persistenceVolume.optional(),
      logs: persistenceVolume.optional(),
    }).optional(),
  })
    .optional()
    .describe('Volume claims of each pod.'),
  // Older operator versions have these outside the template.
  cpu: z.unknown().optional(),
  memory: z.unknown().optional(),
  podTemplate: anyMap.optional().describe('A pod template that is merged into the generated one.'),
});

const statefulSet = open({ spec: anyMap.optional(), metadata: anyMap.optional() });

const memberConfig = open({
  votes: wholeNumber(0, 1).optional(),
  priority: z.union([z.string(), z.number()], { error: 'must be a quoted string such as "1.5"' }).optional(),
  tags: textMap.optional(),
  hidden: extension,
  secondaryDelaySecs: extension,
  arbiterOnly: extension,
});

const agent = open({
  startupOptions: textMap.optional(),
  logLevel: z.string().optional().describe("Log level of Ops Manager's agent."),
  maxLogFileDurationHours: z.int().optional(),
});

const component = open({
  additionalMongodConfig: anyMap.optional(),
  agent: agent.optional().describe("Settings of Ops Manager's agent."),
  clusterSpecList: z.array(z.unknown()).optional(),
});

const dataComponent = component.extend({ memberConfig: z.array(memberConfig).optional() });

const role = open({
  role: z.string(),
  db: z.string(),
  privileges: z
    .array(
      open({
        actions: z.array(z.string()),
        resource: open({
          db: z.string().optional(),
          collection: z.string().optional(),
          cluster: z.boolean().optional(),
        }),
      }),
    )
    .optional(),
  roles: z.array(open({ role: z.string(), db: z.string() })).optional(),
  authenticationRestrictions: z
    .array(
      open({ clientSource: z.array(z.string()).optional(), serverAddress: z.array(z.string()).optional() }),
    )
    .optional(),
});

const authentication = open({
  enabled: z.boolean(),
  modes: z
    .array(z.enum(['X509', 'SCRAM', 'SCRAM-SHA-1', 'MONGODB-CR', 'SCRAM-SHA-256', 'LDAP', 'OIDC']))
    .optional(),
  internalCluster: z.string().optional(),
  ignoreUnknownUsers: z.boolean().optional(),
  requireClientTLSAuthentication: z.boolean().optional(),
  agents: open({ mode: z.string(), automationUserName: z.string().optional() }).optional(),
  ldap: anyMap.optional(),
  oidcProviderConfigs: z.array(anyMap).optional(),
});

const security = open({
  certsSecretPrefix: z
    .string()
    .optional()
    .describe('Enables TLS with the certificates in the Secrets PREFIX-NAME-cert.'),
  tls: open({
    enabled: z.boolean().optional(),
    mode: extension,
    ca: z.string().optional().describe('ConfigMap whose key ca-pem holds the CA certificates.'),
    additionalCertificateDomains: z.array(z.string()).optional(),
  }).optional(),
  authentication: authentication.optional().describe('How clients and members authenticate.'),
  roles: z.array(role).optional(),
  roleRefs: z
    .array(open({ name: z.string(), kind: z.enum(['ClusterMongoDBRole']) }))
    .optional()
    .describe('ClusterMongoDBRoles to create in this database.'),
});

const project = open({ configMapRef: open({ name: z.string().optional() }).optional() });

/** Spec of a `mongodb.com/v1` MongoDB. */
export const operatorMongodbSpec = open({
  type: z.enum(['Standalone', 'ReplicaSet', 'ShardedCluster']),
  version: quotedText('8.0.12').describe('MongoDB version, such as "8.0.23".'),
  members: wholeNumber(0, 50).optional(),
  memberConfig: z.array(memberConfig).optional(),
  shardCount: count().optional(),
  mongodsPerShardCount: count().optional(),
  configServerCount: count().optional(),
  mongosCount: count().optional(),
  opsManager: project.optional().describe('The project ConfigMap, with baseUrl and orgId.'),
  cloudManager: project.optional().describe('Another name for opsManager.'),
  credentials: z.string().optional().describe('Secret with the publicKey and privateKey of an API key.'),
  featureCompatibilityVersion: quotedText('7.0')
    .optional()
    .describe('Feature compatibility version, such as "7.0".'),
  clusterDomain: z.string().optional().describe('DNS domain of the Kubernetes cluster.'),
  logLevel: z
    .enum(['DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL'])
    .optional()
    .describe("Log level of Ops Manager's agent."),
  persistent: z.boolean().optional().describe('Whether data is kept on PersistentVolumes. Defaults to true.'),
  service: z.string().optional().describe('Name of the headless Service. Defaults to NAME-svc.'),
  podSpec: podSpecSchema.optional().describe('Pods and volumes of a replica set or standalone.'),
  configSrvPodSpec: podSpecSchema.optional().describe('Pods and volumes of the config servers.'),
  mongosPodSpec: podSpecSchema.optional().describe('Pods of the routers.'),
  shardPodSpec: podSpecSchema.optional().describe('Pods and volumes of the shards.'),
  shardSpecificPodSpec: z
    .array(podSpecSchema)
    .optional()
    .describe('Pods and volumes of each shard, in order.'),
  shardOverrides: z
    .array(
      open({
        shardNames: z
          .array(z.string())
          .min(1)
          .describe('Shards that these settings apply to: NAME-0, NAME-1 and so on.'),
        members: wholeNumber(1, 50).optional(),
        memberConfig: z.array(memberConfig).optional(),
        additionalMongodConfig: anyMap.optional(),
        podSpec: podSpecSchema.optional().describe('Pods and volumes of these shards.'),
        statefulSet: statefulSet.optional().describe('Merged into the StatefulSets of these shards.'),
        agent: component.shape.agent,
        clusterSpecList: component.shape.clusterSpecList,
      }),
    )
    .optional()
    .describe('Settings for individual shards.'),
  statefulSet: statefulSet.optional().describe('Merged into the generated StatefulSet.'),
  additionalMongodConfig: anyMap.optional(),
  shard: dataComponent.optional(),
  configSrv: dataComponent.optional(),
  mongos: component.optional(),
  connectivity: open({ replicaSetHorizons: z.array(textMap).optional() })
    .optional()
    .describe('Names of the members for clients in other networks.'),
  externalAccess: open({ externalDomain: z.string().optional() })
    .optional()
    .describe('Access from outside the Kubernetes cluster.'),
  prometheus: open({
    port: z.int().optional(),
    username: z.string(),
    passwordSecretRef: secretRef,
    metricsPath: z
      .string()
      .regex(/^\/[a-z0-9]+$/, { error: 'must be a path such as "/metrics"' })
      .optional(),
  })
    .optional()
    .describe("Metrics endpoint of Ops Manager's agent."),
  agent: agent.optional().describe("Settings of Ops Manager's agent."),
  backup: open({
    mode: z.enum(['enabled', 'disabled', 'terminated']).optional(),
    ...Object.fromEntries(Object.keys(backupSchema.shape).map((key) => [key, extension])),
  }).optional(),
  security: security.optional(),
  topology: z.enum(['SingleCluster', 'MultiCluster']).optional().describe('Only SingleCluster is supported.'),
  duplicateServiceObjects: z.boolean().optional().describe('Has no effect in a single cluster.'),
  ...SPEC_EXTENSIONS,
});

/** Spec of a `mongodb.com/v1` MongoDBUser. */
export const operatorUserSpec = open({
  username: someText(),
  db: z.string().optional(),
  mongodbResourceRef: open({ name: z.string(), namespace: z.string().optional() }),
  passwordSecretKeyRef: open({ name: z.string(), key: z.string().optional() })
    .optional()
    .describe('Secret that holds the password.'),
  roles: z.array(open({ name: z.string(), db: z.string() })).optional(),
  connectionStringSecretName: z
    .string()
    .optional()
    .describe('Name of the Secret to create. Defaults to MONGODB-USER-DB.'),
  ...USER_EXTENSIONS,
});
