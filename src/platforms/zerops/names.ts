import { createHash } from 'node:crypto';
import { dedicatedHostName } from '../../channel/dedicatedHosts.ts';

/** Zerops allows 25 letters and digits. The hash keeps shortened names apart. */
export function runtimeName(hostname: string): string {
  const plain = hostname.replace(/[^a-z0-9]/g, '');
  const stem = plain.length > 13 ? plain.slice(0, 8) + plain.slice(-5) : plain;
  return `db${stem}x${createHash('sha256').update(hostname).digest('hex').slice(0, 8)}`;
}

export const isRuntimeName = (name: string): boolean => /^db[a-z0-9]+x[0-9a-f]{8}$/.test(name);
export const volumeName = (runtime: string): string => `${runtime}v`;
export const dataDirectory = (runtime: string): string => `/mnt/${volumeName(runtime)}/belay`;
export const addressOf = (runtime: string): string => `${runtime}.zerops`;
export const hostOf = (project: string, runtime: string): string =>
  dedicatedHostName('zerops', project, runtime);
export const runtimeOfHost = (host: string): string => host.split('.')[0] ?? '';
