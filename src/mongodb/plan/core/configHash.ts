/**
 * Despite its name, a member's `configHash` is its settings as JSON, followed for a router by a space and its config
 * servers. A member restarts when the string changes, so the format is fixed.
 */

import { attempt } from '../../../base/attempt.ts';
import type { Bytes } from '../../../base/units.ts';
import type { TlsMode } from '../../../model/index.ts';
import type { ClusterAuthMode } from '../../../model/mongodb/clusterAuth.ts';
import type { Loose } from '../../../model/schema/paths.ts';

export interface HashedConfig {
  /** The ids of the keyfile's keys. Absent for the original key alone. */
  readonly keys?: readonly string[] | undefined;
  /** Absent for keyFile. */
  readonly clusterAuthMode?: ClusterAuthMode | undefined;
  /** Where the member listens. Absent for all addresses. */
  readonly listenOn?: 'HostAddress' | undefined;
  /** See `Goal.address`. */
  readonly address?: string | undefined;
  readonly tlsMode: TlsMode;
  /** The mongod options. */
  readonly config: Loose;
  readonly domains: readonly string[];
  readonly memoryBytes: Bytes | null;
  readonly cpus: number | null;
  /** Only for a router; empty until there are config servers. */
  readonly configServers?: string | undefined;
}

export const formatConfigHash = ({ configServers, ...settings }: HashedConfig): string =>
  configServers === undefined ? stable(settings) : `${stable(settings)} ${configServers}`;

/** Null if the member has no config, or if the text is not in this format. */
export function parseConfigHash(hash: string | undefined): HashedConfig | null {
  const [, json, configServers] = /^(\{.*\})(?: (.*))?$/s.exec(hash ?? '') ?? [];
  if (json === undefined) return null;
  return attempt(
    () => ({ ...JSON.parse(json), ...(configServers !== undefined && { configServers }) }),
    null,
  );
}

/** JSON with sorted keys. */
export function stable(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(stable).join(',')}]`;
  if (value !== null && typeof value === 'object') {
    const fields = value as Readonly<Record<string, unknown>>;
    const keys = Object.keys(fields).filter((key) => fields[key] !== undefined);
    return `{${keys
      .sort()
      .map((key) => `${JSON.stringify(key)}:${stable(fields[key])}`)
      .join(',')}}`;
  }
  return JSON.stringify(value) ?? 'null';
}
