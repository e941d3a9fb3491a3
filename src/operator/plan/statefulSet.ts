/** The StatefulSet of a group. */

import { SECOND } from '../../base/units.ts';
import { RESERVED_STATEFULSET_FIELDS } from '../../model/convert/fieldTable.ts';
import { ABSENT_CONTAINERS } from '../../model/convert/kubernetesRules.ts';
import { type Loose, listAt, mapAt, textAt, valueAt } from '../../model/schema/paths.ts';
import { millisOf } from '../../model/schema/quantity.ts';
import type { Architecture } from './architecture.ts';
import { withCacheSize } from './cacheSize.ts';
import { hashOf } from './certificates.ts';
import type { Database, Group } from './database.ts';
import { keepsOldDefaults } from './defaults.ts';
import { merge } from './merge.ts';
import {
  DRILL_ANNOTATION,
  type Manifest,
  ownedBy,
  ownerLabels,
  STATEFULSET_LABEL,
  type StringMap,
} from './objects.ts';
import { INIT_CONTAINER, LAYOUT_ANNOTATION, opsManagerPod } from './opsManagerPod.ts';
import { withRelaxedPlacement } from './scratchPlacement.ts';

export const CONTAINER = 'mongodb-enterprise-database';
export const SERVICE_LABEL = 'belay.dev/service';
/** On a static pod: a hash of its image. */
export const STATIC_LABEL = 'belay.dev/static-image';
export const DOMAIN_ANNOTATION = 'belay.dev/domain';
export const TYPE_ANNOTATION = 'belay.dev/type';
export const TLS_DIRECTORY = '/mongodb-automation/tls';
const PROBE_PORT = 5000;
const USER_ID = 2000;
/** About what an idle member and its agent use. */
const DEFAULT_REQUESTS = { cpu: '100m', memory: '512Mi' };

export const agentKeySecret = (projectId: string): string => `${projectId}-group-secret`;
export const pemSecret = (group: Group): string => `${group.name}-cert-pem`;

/** Operator-wide settings of database pods. */
export interface PodDefaults {
  readonly image: string;
  /** The user has chosen the image, so it applies without the checks of an upgrade. */
  readonly isPinned?: boolean | undefined;
  readonly imagePullPolicy?: string | undefined;
  readonly imagePullSecrets: readonly string[];
  readonly template: Loose;
  readonly architecture?: Architecture | undefined;
}

/** How the agents reach their project and get their binaries. */
export interface AgentSettings {
  readonly isBelay: boolean;
  readonly projectId: string;
  readonly baseUrl: string;
  readonly caConfigMap: string | undefined;
  readonly isStatic?: boolean;
}

const selectorOf = (database: Database, group: Group): StringMap => ({
  ...ownerLabels(database.name),
  [STATEFULSET_LABEL]: group.name,
});

/** `dataAtRoot` matters only with Ops Manager; see `hasDataAtRoot`. `current` is the template of the existing pods. */
export function statefulSetOf(
  database: Database,
  group: Group,
  defaults: PodDefaults,
  agent: AgentSettings,
  dataAtRoot = false,
  current?: Loose,
): Manifest {
  const { labels, annotations } = mapAt(group.statefulSet, 'metadata');
  const header = ownedBy(database.resource, 'StatefulSet', group.name);
  const overrides = merge(
    mapAt(group.statefulSet, 'spec'),
    Object.fromEntries(RESERVED_STATEFULSET_FIELDS.map((field) => [field, null])),
  );
  const inSubdirectories = !agent.isBelay && !dataAtRoot && !keepsOldDefaults(database.resource);
  const declared = podTemplate(database, group, defaults, agent, dataAtRoot, current);
  const isScratch = database.resource.metadata.annotations?.[DRILL_ANNOTATION] !== undefined;
  const template = isScratch ? withRelaxedPlacement(declared) : declared;
  const layout = inSubdirectories && { metadata: { annotations: { [LAYOUT_ANNOTATION]: 'true' } } };
  return {
    ...merge(header, { metadata: { labels, annotations } }, header, {
      metadata: { annotations: { [TYPE_ANNOTATION]: database.model.type } },
    }),
    spec: {
      ...overrides,
      replicas: group.size,
      serviceName: group.service,
      selector: { matchLabels: selectorOf(database, group) },
      podManagementPolicy: 'Parallel',
      // With Belay, the maintenance service decides when each pod restarts.
      updateStrategy: { type: agent.isBelay ? 'OnDelete' : 'RollingUpdate' },
      template: agent.isStatic ? asStatic(template) : template,
      volumeClaimTemplates: claimTemplates(database, group).map((claim) => merge(claim, layout)),
    },
  };
}

export const databaseContainer = (template: Loose): Loose =>
  mapAt(listAt(template, 'spec', 'containers').find((item) => textAt(item, 'name') === CONTAINER));

/** No template can override this. An agent of an earlier release knows only the first variable. */
function asStatic(template: Loose): Loose {
  const env = [
    { name: 'BELAY_INSTALL_SOURCES', value: 'none' },
    { name: 'BELAY_STATIC', value: 'true' },
  ];
  return merge(template, {
    metadata: { labels: { [STATIC_LABEL]: hashOf(textAt(databaseContainer(template), 'image') ?? '') } },
    spec: { containers: [{ name: CONTAINER, env }] },
  });
}

const hasVolume = ({ model }: Database, { role }: Group): boolean => model.persistent && role !== 'mongos';

export function claimTemplates(database: Database, group: Group): readonly Loose[] {
  const given = listAt(group.statefulSet, 'spec', 'volumeClaimTemplates').map((claim) => mapAt(claim));
  const isData = (claim: Loose): boolean => textAt(claim, 'metadata', 'name') === 'data';
  const others = given.filter((claim) => !isData(claim));
  if (!hasVolume(database, group)) return others;
  const volume = merge<Loose>(
    {
      storage: textAt(database.spec, 'storage', 'size') ?? (group.role === 'config' ? '5G' : '16G'),
      storageClass: database.model.storage.class,
    },
    ...group.podSpecs.map((pod) => pod?.persistence?.single ?? pod?.persistence?.multiple?.data),
  );
  const spec = {
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: volume['storage'] } },
    storageClassName: volume['storageClass'],
    selector: volume['labelSelector'],
  };
  return [merge({ metadata: { name: 'data' }, spec }, given.find(isData)), ...others];
}

function podTemplate(
  database: Database,
  group: Group,
  defaults: PodDefaults,
  agent: AgentSettings,
  dataAtRoot: boolean,
  current: Loose | undefined,
): Loose {
  const old = keepsOldDefaults(database.resource);
  const base = basePod(database, group, defaults, agent);
  const limits = ({ cpu, memory }: Loose): Loose | undefined =>
    (cpu ?? memory) === undefined
      ? undefined
      : { spec: { containers: [{ name: CONTAINER, resources: { limits: { cpu, memory } } }] } };
  const { metadata, spec } = merge<Loose>(
    {
      metadata: { labels: { app: group.service, 'pod-anti-affinity': group.name } },
      spec: base,
    },
    !old && {
      spec: { affinity: spreadOver(group, ['kubernetes.io/hostname', 'topology.kubernetes.io/zone']) },
    },
    !old && {
      spec: agent.isBelay
        ? // Belay's image names its user, and OpenShift assigns another.
          { securityContext: { runAsUser: null, runAsGroup: null } }
        : opsManagerPod(database, mapAt(listAt(base, 'containers')[0]), dataAtRoot),
    },
    defaults.template,
    limits(database.model.resources),
    ...group.podSpecs.flatMap((pod) => [limits(pod ?? {}), pod?.podTemplate]),
    mapAt(group.statefulSet, 'spec', 'template'),
    {
      metadata: {
        labels: { ...selectorOf(database, group), [SERVICE_LABEL]: group.service },
        annotations: { [DOMAIN_ANNOTATION]: group.domain },
      },
    },
  );
  const absent = ABSENT_CONTAINERS.filter((name) => agent.isBelay || old || name !== INIT_CONTAINER);
  const present = (field: string): readonly unknown[] =>
    listAt(spec, field).filter((container) => !absent.includes(textAt(container, 'name') ?? ''));
  const merged = {
    metadata,
    spec: { ...mapAt(spec), containers: present('containers'), initContainers: present('initContainers') },
  };
  if (old) return merged;
  const complete = merge({ ...merged.spec, ...derivedFields(merged.spec) }, defaultRequests(merged.spec));
  const template = { metadata, spec: complete };
  const { evictAfter } = database.model.maintenance;
  return agent.isBelay ? withCacheSize(withNodeTolerations(template, current, evictAfter)) : template;
}

const NODE_TAINTS = ['node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable'];

/**
 * Makes a pod tolerate an unreachable node. By default, Kubernetes deletes the pods of a node that has not
 * reached the API server for five minutes. That moves no StatefulSet's pod, but stops members that still
 * serve, all at once, when the node is back. Some storages do move a pod once it is terminating, so
 * `evictAfter` limits the tolerations. A template's own tolerations of these taints take precedence.
 * Existing pods get the default tolerations with their next image, because those must cause no restart.
 */
function withNodeTolerations(
  template: Loose,
  current: Loose | undefined,
  evictAfter: string | undefined,
): Loose {
  const tolerationsOf = (pod: Loose): readonly unknown[] => listAt(pod, 'spec', 'tolerations');
  const lacks = (pod: Loose, key: string): boolean =>
    tolerationsOf(pod).every((toleration) => textAt(toleration, 'key') !== key);
  const keys = NODE_TAINTS.filter((key) => lacks(template, key));
  if (evictAfter === undefined && current !== undefined && keys.some((key) => lacks(current, key))) {
    // A cached pod has no containers.
    const image = textAt(databaseContainer(current), 'image');
    if (image === undefined || image === textAt(databaseContainer(template), 'image')) return template;
  }
  const limit = evictAfter !== undefined && { tolerationSeconds: Math.ceil(millisOf(evictAfter) / SECOND) };
  const added = keys.map((key) => ({ key, operator: 'Exists', effect: 'NoExecute', ...limit }));
  const tolerations = [...tolerationsOf(template), ...added];
  return { ...template, spec: { ...mapAt(template, 'spec'), tolerations } };
}

/** The API server derives these fields from others once, and keeps them when those are reverted. */
function derivedFields(spec: Loose): Loose {
  const account = textAt(spec, 'serviceAccountName') || (textAt(spec, 'serviceAccount') ?? '');
  const withPullPolicy = (container: unknown): Loose => {
    const [name = '', digest] = (textAt(container, 'image') ?? '').split('@');
    const tag = /:([^:/]+)$/.exec(name)?.[1] ?? digest ?? 'latest';
    return merge({ imagePullPolicy: tag === 'latest' ? 'Always' : 'IfNotPresent' }, container);
  };
  return {
    serviceAccountName: account,
    serviceAccount: account,
    containers: listAt(spec, 'containers').map(withPullPolicy),
    initContainers: listAt(spec, 'initContainers').map(withPullPolicy),
  };
}

/** A limit is its own default request, and a request of the whole pod may be lower than the default. */
function defaultRequests(spec: Loose): Loose {
  const container = databaseContainer({ spec });
  const isSet = (resource: string): boolean =>
    [container, spec].some((owner) =>
      ['requests', 'limits'].some((bound) => valueAt(owner, ['resources', bound, resource]) !== undefined),
    );
  const requests = Object.fromEntries(Object.entries(DEFAULT_REQUESTS).filter(([name]) => !isSet(name)));
  return { containers: [{ name: CONTAINER, resources: { requests } }] };
}

/** Preferred and not required, so that a replica set also runs on fewer nodes than it has members. */
const spreadOver = (group: Group, topologyKeys: readonly string[]): Loose => ({
  podAntiAffinity: {
    preferredDuringSchedulingIgnoredDuringExecution: topologyKeys.map((topologyKey) => ({
      weight: 100,
      podAffinityTerm: { topologyKey, labelSelector: { matchLabels: { [STATEFULSET_LABEL]: group.name } } },
    })),
  },
});

const BELAY_AGENT = {
  args: ['pod-agent'],
  readinessProbe: { httpGet: { path: '/readyz', port: PROBE_PORT }, periodSeconds: 2, timeoutSeconds: 5 },
  livenessProbe: {
    httpGet: { path: '/healthz', port: PROBE_PORT },
    periodSeconds: 30,
    timeoutSeconds: 10,
    failureThreshold: 6,
  },
};

const OPS_MANAGER_AGENT = {
  command: ['/opt/scripts/agent-launcher.sh'],
  readinessProbe: { exec: { command: ['/opt/scripts/readinessprobe'] }, periodSeconds: 5 },
};

/** The pod of Belay 0.2.0. A change here restarts every member; see `keepsOldDefaults`. */
function basePod(database: Database, group: Group, defaults: PodDefaults, agent: AgentSettings): Loose {
  const secret = (secretName: string, optional: boolean): Loose => ({
    secret: { secretName, optional, defaultMode: 0o440 },
  });
  const field = (fieldPath: string): Loose => ({ fieldRef: { apiVersion: 'v1', fieldPath } });
  const mounts: (readonly [name: string, path: string, source: Loose | undefined])[] = [
    ['data', '/data', hasVolume(database, group) ? undefined : { emptyDir: {} }],
    ['tmp', '/tmp', { emptyDir: {} }],
    ['agent-api-key', '/mongodb-automation/agent-api-key', secret(agentKeySecret(agent.projectId), false)],
    // Always mounted, so that enabling or disabling TLS replaces no pod.
    ['secret-certs', TLS_DIRECTORY, secret(pemSecret(group), true)],
  ];
  const env: Loose[] = [
    { name: 'BASE_URL', value: agent.baseUrl },
    { name: 'GROUP_ID', value: agent.projectId },
    { name: 'POD_NAME', valueFrom: field('metadata.name') },
    { name: 'BELAY_POD_UID', valueFrom: field('metadata.uid') },
    { name: 'BELAY_HOSTNAME', value: `$(POD_NAME).${group.domain}` },
    { name: 'SSL_REQUIRE_VALID_MMS_CERTIFICATES', value: 'true' },
  ];
  if (agent.caConfigMap !== undefined) {
    mounts.push(['ca-cert-volume', '/mongodb-automation/certs', { configMap: { name: agent.caConfigMap } }]);
    env.push({ name: 'SSL_TRUSTED_MMS_SERVER_CERTIFICATE', value: '/mongodb-automation/certs/mms-ca.crt' });
  }
  return {
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: 600,
    imagePullSecrets: defaults.imagePullSecrets.map((name) => ({ name })),
    securityContext: {
      runAsNonRoot: true,
      runAsUser: USER_ID,
      runAsGroup: USER_ID,
      fsGroup: USER_ID,
      fsGroupChangePolicy: 'OnRootMismatch',
      seccompProfile: { type: 'RuntimeDefault' },
    },
    affinity: spreadOver(group, ['kubernetes.io/hostname']),
    containers: [
      {
        name: CONTAINER,
        image: defaults.image,
        imagePullPolicy: defaults.imagePullPolicy,
        ...(agent.isBelay ? BELAY_AGENT : OPS_MANAGER_AGENT),
        env,
        ports: [{ name: 'mongodb', containerPort: database.port, protocol: 'TCP' }],
        volumeMounts: mounts.map(([name, mountPath]) => ({ name, mountPath })),
        securityContext: {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: agent.isBelay,
          capabilities: { drop: ['ALL'] },
        },
      },
    ],
    volumes: mounts.flatMap(([name, , source]) => (source === undefined ? [] : { name, ...source })),
  };
}
