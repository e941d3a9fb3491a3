/** The documents that describe a member to Zerops. */
import { stringify } from 'yaml';
import { type Bytes, GIB } from '../../base/units.ts';
import {
  AGENT_PACKAGES,
  findBuild,
  type PreparationCommand,
  preparationCommands,
} from '../../model/mongodb/catalog.ts';
import type { MemberSpec } from '../../protocol/goalConfig.ts';
import type { RuntimeRef } from '../platform.ts';
import { dataDirectory, runtimeName, volumeName } from './names.ts';
import { encodeMarker, OWNER_VARIABLE, PORT_VARIABLE } from './ownership.ts';

const BASE = 'ubuntu@24.04';
/** The smallest Local Storage. */
const MIN_VOLUME_GB = 5;
const toYaml = (document: unknown): string => stringify(document, { version: '1.1', lineWidth: 0 });
const roundUp = (bytes: Bytes, stepGb: number): number => Math.ceil(bytes / GIB / stepGb) * stepGb;

export const diskGb = (bytes: Bytes | null): number =>
  Math.max(MIN_VOLUME_GB, roundUp(bytes ?? 10 * GIB, 0.5));

/** A value in the spec is fixed. Without one, Zerops scales within a small range. */
export function limitsOf({
  cpus,
  memoryBytes,
}: MemberSpec['resources']): Record<'minCpu' | 'maxCpu' | 'minRam' | 'maxRam', number> {
  const cpu = cpus === null ? null : Math.ceil(cpus);
  const ram = memoryBytes === null ? null : Math.max(1, roundUp(memoryBytes, 0.125));
  return { minCpu: cpu ?? 1, maxCpu: cpu ?? 2, minRam: ram ?? 1, maxRam: ram ?? 2 };
}

/** The member's services with these names, without a deployment. */
export function importYaml(spec: MemberSpec, port: number, names: readonly string[]): string {
  const hostname = runtimeName(spec.hostname);
  const marker = { [OWNER_VARIABLE]: encodeMarker(spec.owner) };
  const maxDisk = diskGb(spec.volume.sizeBytes);
  const limits = limitsOf(spec.resources);
  const services = [
    {
      hostname: volumeName(hostname),
      type: 'local-storage:single@1',
      priority: 20,
      // A router stores only its configuration and logs.
      verticalAutoscaling: { minDisk: spec.product === 'mongos' ? MIN_VOLUME_GB : maxDisk, maxDisk },
      vault: marker,
    },
    {
      hostname,
      type: BASE,
      priority: 10,
      minContainers: 1,
      maxContainers: 1,
      verticalAutoscaling: {
        cpuMode: 'SHARED',
        ...limits,
        startCpuCoreCount: limits.maxCpu,
        minDisk: 5,
        maxDisk: 20,
      },
      vault: { ...marker, [PORT_VARIABLE]: String(port) },
    },
  ];
  return toYaml({ services: services.filter((service) => names.includes(service.hostname)) });
}

export interface ControlPlaneAddress {
  readonly urls: readonly string[];
  readonly caFingerprint: string;
}

/** Contains no secret: every project member can read it. */
export function deployYaml(
  runtime: RuntimeRef,
  volumeId: string,
  spec: MemberSpec,
  control: ControlPlaneAddress,
): string {
  const setup = runtimeName(spec.hostname);
  const deploy = {
    // Two containers must never open the same data files.
    temporaryShutdown: true,
    // Unlike its published schema, the API requires durations with a unit, from 10 s to 1 h.
    readinessCheck: { exec: { command: '/var/www/ready' }, failureTimeout: '300s', retryPeriod: '10s' },
  };
  const run = {
    base: BASE,
    prepareCommands: preparation(spec.version).map(asRoot),
    start: '/var/www/start',
    ports: [{ port: runtime.port, protocol: 'tcp' }],
    volume: { hostname: volumeName(setup) },
    envVariables: {
      ...spec.environment,
      BELAY_DATA_DIR: dataDirectory(setup),
      BELAY_HOST: runtime.host,
      BELAY_ADDRESS: runtime.address,
      BELAY_SERVICE_ID: runtime.id,
      BELAY_VOLUME_ID: volumeId,
      BELAY_AGENT_URLS: control.urls.join(' '),
      BELAY_CA_FINGERPRINT: control.caFingerprint,
    },
  };
  return toYaml({ zerops: [{ setup, deploy, run }] });
}

/** The agent installs builds that have no package pin. */
function preparation(version: string): readonly PreparationCommand[] {
  const command = (line: string): PreparationCommand => ({
    argv: line.split(' '),
    env: { DEBIAN_FRONTEND: 'noninteractive' },
  });
  const build = findBuild(version);
  if (build === undefined)
    return ['apt-get update', `apt-get install -y --no-install-recommends ${AGENT_PACKAGES.join(' ')}`].map(
      command,
    );
  const mask = (unit: string): PreparationCommand =>
    command(`ln -sf /dev/null /etc/systemd/system/${unit}.service`);
  // The package's own mongod would take the member's port.
  return [...preparationCommands(build), mask('mongod'), mask('percona-telemetry-agent')];
}

const asRoot = ({ argv, env }: PreparationCommand): string =>
  ['sudo', 'env', ...Object.entries(env).map((pair) => pair.join('=')), ...argv]
    .map((word) => (/^[\w./:=+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`))
    .join(' ');
