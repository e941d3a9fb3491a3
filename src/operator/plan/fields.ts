/** The fields of a MongoDB resource that only the operator reads. Unknown keys in them are warnings. */
import { z } from 'zod';
import { bytesText, checkedText, labelText, wholeNumber } from '../../model/fields.ts';
import { isDnsName } from '../../model/network.ts';

const section = <Shape extends z.ZodRawShape>(shape: Shape) => z.strictObject(shape).partial();
const anyMap = z.record(z.string(), z.unknown());
const stringMap = z.record(z.string(), z.string());
const amount = z.union([z.string(), z.number()]);
const domain = checkedText('example.com', (text) => (isDnsName(text) ? undefined : 'must be a DNS name'));
const localName = checkedText('my-project', (text) =>
  isDnsName(text)
    ? undefined
    : 'must be the name of an object in the same namespace, without a namespace prefix',
);

const volume = section({ storage: bytesText(), storageClass: z.string(), labelSelector: anyMap });
const podSpec = section({
  persistence: section({
    single: volume,
    multiple: section({ data: volume, journal: volume, logs: volume }),
  }),
  cpu: amount,
  memory: amount,
  podTemplate: section({ metadata: anyMap, spec: anyMap }),
});
const statefulSet = section({
  metadata: section({ labels: stringMap, annotations: stringMap }),
  spec: anyMap,
});
const project = z.strictObject({ configMapRef: z.strictObject({ name: localName }) });

export const kubernetesFields = z
  .object({
    opsManager: project,
    cloudManager: project,
    clusterDomain: domain,
    service: labelText('orders-svc'),
    podSpec,
    shardPodSpec: podSpec,
    configSrvPodSpec: podSpec,
    mongosPodSpec: podSpec,
    shardSpecificPodSpec: z.array(podSpec),
    statefulSet,
    externalAccess: section({
      externalDomain: domain,
      externalService: section({ spec: anyMap, annotations: stringMap }),
    }),
    shardOverrides: z.array(
      section({
        members: wholeNumber(1, 50),
        memberConfig: z.array(anyMap),
        additionalMongodConfig: anyMap,
        podSpec,
        statefulSet,
      }).extend({ shardNames: z.array(z.string()).min(1) }),
    ),
  })
  .partial()
  .extend({ credentials: localName });

export type KubernetesFields = z.output<typeof kubernetesFields>;
export type PodSpec = z.output<typeof podSpec>;

/** Fields of a StatefulSet spec that safe scaling and restarts depend on. */
export const RESERVED_STATEFULSET_FIELDS = [
  'replicas',
  'selector',
  'updateStrategy',
  'podManagementPolicy',
  'ordinals',
];

/** Containers of MongoDB's own operator that existing pod templates customise. */
export const ABSENT_CONTAINERS = [
  'mongodb-agent',
  'mongodb-agent-operator-utilities',
  'mongodb-kubernetes-init-database',
  'mongodb-enterprise-init-database',
];
