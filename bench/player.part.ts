/**
 * All fake agents of the fleet, in one process. They use the real channel client and report healthy members. The
 * process notifies its parent of each command, and repeats unchanged reports on request.
 */

import { readFileSync } from 'node:fs';
import pkg from '../package.json' with { type: 'json' };
import type { Log } from '../src/base/log.ts';
import {
  type AgentConnection,
  type AgentState,
  connectAgent,
  FenceGate,
  type MemberItem,
} from '../src/channel/index.ts';
import { FEATURES } from '../src/protocol/features.ts';
import type { MemberCommand } from '../src/protocol/goalConfig.ts';
import { type MonitorQuery, SAMPLES_KEPT } from '../src/protocol/monitor.ts';
import { peaksOf } from '../src/protocol/peaks.ts';
import { SAMPLE_INTERVAL } from '../src/protocol/sampleInterval.ts';
import { systemClock } from '../src/server/core/clock.ts';
import { noisySample } from '../test/support/history.ts';
import {
  clusterName,
  clusterSpec,
  desiredOf,
  type FleetFile,
  hostName,
  hostOf,
  itemsOf,
  recordOf,
} from './fleet.part.ts';
import { ARCHIVE_PERIODS, Windows } from './fleetWindows.part.ts';

export type ToPlayer = { readonly t: 'report' | 'upload'; readonly perSecond: number };
export type FromPlayer =
  | { readonly t: 'connected'; readonly hosts: number }
  | { readonly t: 'recorded' }
  | { readonly t: 'run'; readonly serviceId: string; readonly kind: string; readonly at: number };

/** Batches of reports per second. */
const PORTIONS = 20;

const quiet: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
/** Comparable between processes of one machine. */
const now = (): number => performance.timeOrigin + performance.now();
const tell = (message: FromPlayer): void => void process.send?.(message);

const SAMPLES = Array.from({ length: SAMPLES_KEPT }, (_, i) => noisySample((i + 1) * SAMPLE_INTERVAL));

/** Of members that have run for an hour. */
function noisyPeaks(query: MonitorQuery & { kind: 'peaks' }): string {
  const shift = Date.now() - SAMPLES_KEPT * SAMPLE_INTERVAL;
  const bytes = Buffer.from(peaksOf(SAMPLES, query, shift, query.metrics).codes.buffer);
  return Buffer.concat(query.serviceIds.map(() => bytes)).toString('base64');
}

const SIZES = [{ ageMillis: 0, largest: ['shop', 'config', 'admin'].map((name) => ({ name, bytes: 1e6 })) }];

function main(file: string): void {
  const fleet = JSON.parse(readFileSync(file, 'utf8')) as FleetFile;
  const members = membersByHost(fleet);
  const { windowsSince } = fleet.size;
  const databases = fleet.uids.map((uid, i) => ({ uid, name: clusterName(i), version: fleet.version }));
  const windows = windowsSince ? new Windows(windowsSince, databases) : undefined;
  const connected = new Set<number>();
  const connections = members.map((own, host) =>
    connect(fleet, host, own, windows, () => {
      connected.add(host);
      if (connected.size === fleet.size.hosts) tell({ t: 'connected', hosts: connected.size });
    }),
  );
  const all = members.flatMap((own, host) => [...own.keys()].map((serviceId) => ({ serviceId, host })));
  const send = ({ serviceId, host }: Placed): void => connections[host]?.memberChanged(serviceId);
  const primaries = all.filter(({ serviceId }) => serviceId.endsWith('-0'));
  const upload = ({ serviceId, host }: Placed): void => {
    if (windows && members[host]) reportBackups(windows, members[host], serviceId);
    send({ serviceId, host });
  };
  const stops: Partial<Record<ToPlayer['t'], () => void>> = {};
  const repeat = ({ t, perSecond }: ToPlayer): void => {
    stops[t]?.();
    if (perSecond > 0)
      stops[t] = t === 'report' ? inTurn(all, perSecond, send) : inTurn(primaries, perSecond, upload);
  };
  if (windows) repeat({ t: 'upload', perSecond: (1_000 * primaries.length) / ARCHIVE_PERIODS.idle });
  process.on('message', repeat);
  process.on('disconnect', () => process.exit());
}

function reportBackups(
  windows: Windows,
  members: Map<string, MemberItem>,
  serviceId: string,
  command?: MemberCommand,
): void {
  const { facts, ...item } = members.get(serviceId) as MemberItem;
  members.set(serviceId, {
    ...item,
    facts: { ...facts, backup: windows.next(serviceId, facts.backup, command) },
  });
}

function membersByHost(fleet: FleetFile): readonly Map<string, MemberItem>[] {
  const hosts = Array.from({ length: fleet.size.hosts }, () => new Map<string, MemberItem>());
  const spec = clusterSpec(fleet.size);
  fleet.uids.forEach((uid, cluster) => {
    const want = desiredOf(uid, cluster, spec);
    itemsOf(recordOf(fleet.size, cluster, want), want).forEach((item, i) => {
      hosts[hostOf(fleet.size, cluster, i)]?.set(item.facts.serviceId, item);
    });
  });
  return hosts;
}

function connect(
  fleet: FleetFile,
  host: number,
  members: Map<string, MemberItem>,
  windows: Windows | undefined,
  onConnected: () => void,
): AgentConnection {
  const { urls, caPem, keyPem } = fleet;
  const certificatePem = fleet.certificates[host] as string;
  const connection: AgentConnection = connectAgent({
    urls,
    identity: () => ({ host: hostName(host), keyPem, certificatePem, caPem }),
    handlers: {
      publish: async () => {},
      ...(windows && {
        storage: async (command) => {
          if (command.kind === 'record' && windows.hasAllRecords) tell({ t: 'recorded' });
          return windows.answer(command);
        },
      }),
      run: async (serviceId, command) => {
        tell({ t: 'run', serviceId, kind: command.kind, at: now() });
        if (windows) {
          reportBackups(windows, members, serviceId, command);
          connection.memberChanged(serviceId);
        }
        return { kind: 'done', result: {} };
      },
      startOperation: async () => {},
      operation: () => ({ kind: 'unknown' }),
      observe: () => Promise.reject(new Error('no database runs here')),
      services: () => [],
      monitor: (query) => {
        if (query.kind === 'peaks') return noisyPeaks(query);
        if (query.kind === 'sizes') return query.serviceIds.map(() => SIZES);
        return [...members.keys()].map((serviceId) => ({
          serviceId,
          operations: 1,
          connections: 1,
          oplogSeconds: 1,
          oplogUsedRatio: 0.5,
        }));
      },
      renewIdentity: async () => {},
    },
    state: stateOf(fleet, host, members),
    fences: new FenceGate({ load: () => ({}), save: () => {} }),
    clock: systemClock,
    log: quiet,
    onConnected,
  });
  return connection;
}

function stateOf(fleet: FleetFile, host: number, members: ReadonlyMap<string, MemberItem>): AgentState {
  return {
    host: () => ({
      name: hostName(host),
      address: `${hostName(host)}.example.com`,
      agentVersion: pkg.version,
      architecture: 'x86_64',
      os: 'linux',
      cpus: 8,
      memoryBytes: 32e9,
      diskTotalBytes: 1e12,
      diskFreeBytes: 5e11,
      fingerprint: hostName(host),
      executables: { mongod: [fleet.version] },
      labels: {},
      features: FEATURES,
    }),
    members: () => [...members.values()],
    member: (serviceId) => members.get(serviceId) ?? null,
  };
}

type Placed = { readonly serviceId: string; readonly host: number };

/** Calls `visit` for one member after the other, until the returned function is called. */
function inTurn(all: readonly Placed[], perSecond: number, visit: (member: Placed) => void): () => void {
  let next = 0;
  let owed = 0;
  const timer = setInterval(() => {
    for (owed += perSecond / PORTIONS; owed >= 1; owed--) visit(all[next++ % all.length] as Placed);
  }, 1_000 / PORTIONS);
  return () => clearInterval(timer);
}

main(process.argv[2] as string);
