/** What MongoDB's database image and agent launcher need in a pod. */
import type { Loose } from '../../model/schema/paths.ts';
import type { Database, Group } from './database.ts';
import type { Claim, StatefulSet } from './shapes.ts';

export const INIT_CONTAINER = 'mongodb-kubernetes-init-database';
const INIT_IMAGE = `quay.io/mongodb/${INIT_CONTAINER}:1.6.1`;
const LOGS = '/var/log/mongodb-mms-automation';

/** On a claim whose data, journal and logs are subdirectories, as with MongoDB's operator. */
export const LAYOUT_ANNOTATION = 'belay.dev/subdirectories';

const LOG_FILES = {
  AUTOMATION_AGENT: 'automation-agent',
  AUTOMATION_AGENT_VERBOSE: 'automation-agent-verbose',
  AUTOMATION_AGENT_STDERR: 'automation-agent-stderr',
  MONITORING_AGENT: 'monitoring-agent',
  BACKUP_AGENT: 'backup-agent',
  MONGODB: 'mongodb',
  MONGODB_AUDIT: 'mongodb-audit',
};

/** Belay 0.2.0 kept the data at the root of the volume, where a mount of a subdirectory would hide it. */
export function hasDataAtRoot(group: Group, set: StatefulSet | undefined, claims: readonly Claim[]): boolean {
  const known =
    set === undefined
      ? claims.filter(({ metadata }) => metadata.name.replace(/\d+$/, '') === `data-${group.name}-`)
      : (set.spec?.volumeClaimTemplates ?? []).filter((claim) => claim.metadata?.name === 'data');
  return known.some((claim) => claim.metadata?.annotations?.[LAYOUT_ANNOTATION] === undefined);
}

/** Merged over the base pod, of which `container` is the database container. */
export function opsManagerPod(database: Database, container: Loose, dataAtRoot: boolean): Loose {
  const external = database.spec.externalAccess?.externalDomain !== undefined;
  const flags = [
    `-logFile=${LOGS}/${LOG_FILES.AUTOMATION_AGENT}.log`,
    ...(external ? ['-overrideLocalHost=$(BELAY_HOSTNAME)', '-ephemeralPortOffset=1'] : []),
  ];
  // The launcher deletes a directory /data/journal, so the journal must not be in that one.
  const subPath = (name: string): string => (dataAtRoot ? `.${name}` : name);
  const scripts = { name: 'database-scripts', mountPath: '/opt/scripts' };
  const probe = { exec: { command: ['/opt/scripts/probe.sh'] }, timeoutSeconds: 30 };
  return {
    initContainers: [
      {
        name: INIT_CONTAINER,
        image: INIT_IMAGE,
        volumeMounts: [scripts],
        securityContext: container['securityContext'],
      },
    ],
    containers: [
      {
        name: container['name'],
        env: [
          // The launcher drops a flag that no comma follows.
          { name: 'AGENT_FLAGS', value: flags.map((flag) => `${flag},`).join('') },
          ...Object.entries(LOG_FILES).map(([name, file]) => ({
            name: `MDB_LOG_FILE_${name}`,
            value: `${LOGS}/${file}.log`,
          })),
        ],
        startupProbe: { ...probe, periodSeconds: 20, failureThreshold: 10 },
        livenessProbe: { ...probe, periodSeconds: 30, failureThreshold: 6 },
        volumeMounts: [
          { name: 'data', mountPath: '/data', subPath: dataAtRoot ? undefined : 'data' },
          { name: 'data', mountPath: '/journal', subPath: subPath('journal') },
          { name: 'data', mountPath: LOGS, subPath: subPath('logs') },
          { name: 'agent', mountPath: '/mongodb-automation', subPath: 'home' },
          { name: 'agent', mountPath: '/var/lib/mongodb-mms-automation', subPath: 'downloads' },
          { ...scripts, readOnly: true },
        ],
      },
    ],
    volumes: [scripts.name, 'agent'].map((name) => ({ name, emptyDir: {} })),
  };
}
