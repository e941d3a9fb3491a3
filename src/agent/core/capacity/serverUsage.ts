/** A member's use of the server's own limits on connections and sessions. */
import type { Activity } from '../../../driver/statistics.ts';
import { nestConfig } from '../../../model/mongodb/managedKeys.ts';
import { valueAt } from '../../../model/schema/paths.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { connectedClients, softLimit, tightest, type Usage } from './usage.ts';

const DEFAULT_MAX_SESSIONS = 1_000_000;
/** The share of its open files that the server allows for connections. */
const FILES_FOR_CONNECTIONS = 0.8;

export interface Running {
  readonly pid: number;
  readonly config: MemberGoalConfig;
}

/** After a failed attempt the kernel counts the connections, because a sample may be old or missing. */
export async function serverUsage(
  { pid, config }: Running,
  capacity: Activity['capacity'] | null,
  hasFailed: boolean,
): Promise<readonly Usage[]> {
  const option = (...path: readonly string[]): unknown => valueAt(nestConfig(config.userConfig), path);
  const configured = Number(option('net', 'maxIncomingConnections') ?? Number.POSITIVE_INFINITY);
  const max = capacity
    ? capacity.connections + capacity.available
    : Math.min(configured, Math.floor(FILES_FOR_CONNECTIONS * softLimit(pid, 'open files')));
  const used = hasFailed
    ? (await connectedClients(pid, config.port)).reduce((sum, { connections }) => sum + connections, 0)
    : capacity?.connections;
  const name = max === configured ? 'Connections' : 'ConnectionFiles';
  return [
    ...tightest(name, [used, max]),
    ...tightest('Sessions', [
      capacity?.sessions,
      option('setParameter', 'maxSessions') ?? DEFAULT_MAX_SESSIONS,
    ]),
  ];
}
