import type { HealthLevel } from '../../model/display/fleet.ts';
import { SEVERITIES, type Severity, type StatusLabel } from '../../model/display/summary.ts';
import type { MongoDBType } from '../../model/kinds/mongodb.ts';
import type { ObjectName } from '../api/types.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'blocked' | 'info' | 'neutral';

export const HEALTH_TONES: Readonly<Record<HealthLevel, Tone>> = {
  unhealthy: 'bad',
  warning: 'warn',
  changing: 'info',
  healthy: 'good',
  suspended: 'neutral',
};

const SEVERITY_TONES: Readonly<Record<Severity, Tone>> = {
  outage: 'bad',
  failure: 'bad',
  fault: 'warn',
  blocked: 'blocked',
  progress: 'info',
  ready: 'good',
  idle: 'neutral',
};
export const labelTone = (label: StatusLabel): Tone => SEVERITY_TONES[SEVERITIES[label]];

export const TYPE_NAMES: Readonly<Record<MongoDBType, string>> = {
  ReplicaSet: 'Replica set',
  ShardedCluster: 'Sharded cluster',
  Standalone: 'Standalone',
};
export const TYPE_OPTIONS = Object.entries(TYPE_NAMES).map(([value, label]) => ({ value, label }));

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** `WouldLoseMajority` becomes `Would lose majority`. */
export const words = (code: string): string =>
  capitalize(
    code
      .replace(/(?<=.)[A-Z](?=[a-z])/g, (letter) => ` ${letter.toLowerCase()}`)
      .replace(/([a-z])([A-Z])/g, '$1 $2')
      .replace(/\b(pbm|pitr|fcv|tls)\b/gi, (acronym) => acronym.toUpperCase()),
  );

export const utc = (time: string | number): string =>
  new Date(time).toISOString().slice(0, 19).replace('T', ' ');

/** The value of a datetime-local input, in UTC. */
export const inputTime = (time: string | number): string => utc(time).replace(' ', 'T');

export const databaseUrl = ({ namespace, name }: ObjectName, tab = ''): string =>
  `/databases/${namespace}/${name}${tab && `/${tab}`}`;
