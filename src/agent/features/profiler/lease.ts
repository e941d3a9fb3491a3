/**
 * The profiler filter with which Belay samples. It carries the settings that it replaced, so one command changes the
 * settings and records them, and any agent can restore them.
 */
import { BSON, type Document } from 'mongodb';
import type { Millis } from '../../../base/units.ts';

const AGENT = 'belay-agent';
export const LEASE_PREFIX = 'belay-rehearsal/';
const LEASE = new RegExp(`${LEASE_PREFIX}(\\d+)/(\\d+)/(-?\\d+)/([\\w-]+)`, 'g');

/** The comment of the commands that overwrite `system.profile`. */
export const PADDING_COMMENT = 'belay: overwrites sampled commands';

/** A database's profiler settings. */
export interface Profiling {
  readonly level: number;
  readonly filter?: Document;
}

/** A time in which fast operations are profiled and logged, by the member's clock. */
export interface SamplingWindow {
  readonly since: Millis;
  readonly until: Millis;
  readonly slowms: Millis;
}

export interface Lease extends SamplingWindow {
  readonly owner: string;
  readonly previous: Profiling;
  /** The level set together with this filter. Any other level is somebody else's change. */
  readonly level: number;
}

function leaseText({ since, until, slowms, ...rest }: Lease): string {
  const encoded = Buffer.from(BSON.EJSON.stringify(rest)).toString('base64url');
  return `${LEASE_PREFIX}${since}/${until}/${slowms}/${encoded}`;
}

export const windowsIn = (text: string): SamplingWindow[] => [...text.matchAll(LEASE)].map(windowOf);

const windowOf = ([, since, until, slowms]: RegExpMatchArray): SamplingWindow => ({
  since: Number(since),
  until: Number(until),
  slowms: Number(slowms),
});

/** `status` is the reply to `profile`. */
export function leaseOf(status: Document): Lease | null {
  const [match] = JSON.stringify(status['filter'] ?? {}).matchAll(LEASE);
  if (match === undefined) return null;
  return { ...BSON.EJSON.parse(Buffer.from(match[4] ?? '', 'base64url').toString()), ...windowOf(match) };
}

/** The settings that the database would have without sampling. */
export function ownSettings(status: Document): Profiling {
  const lease = leaseOf(status);
  const level: number = status['was'];
  if (lease === null) return { level, ...(status['filter'] && { filter: status['filter'] }) };
  return level === lease.level ? lease.previous : { ...lease.previous, level };
}

/** A filter overrides `slowms` and `sampleRate`, so it has to repeat them. From 8.0 on, they apply to `workingMillis`. */
export function loggedAnyway(status: Document, hasWorkingMillis: boolean): Document {
  return (
    ownSettings(status).filter ?? {
      [hasWorkingMillis ? 'workingMillis' : 'millis']: { $gte: status['slowms'] },
      ...(status['sampleRate'] < 1 && { $sampleRate: status['sampleRate'] }),
    }
  );
}

/** The lease poses as an application name, because the server drops a filter's `$comment`. */
export const samplingFilter = (
  lease: Lease,
  logged: Document,
  rate: number,
  isPrimary: boolean,
): Document => ({
  $or: [
    logged,
    {
      ts: { $lt: new Date(lease.until) },
      op: { $in: ['query', 'update', 'remove', 'command'] },
      appName: { $nin: [AGENT, leaseText(lease)] },
      // The primary repeats some reads on the secondaries, which need not record their values.
      ...(!isPrimary && { 'command.mirrored': { $ne: true } }),
      $sampleRate: rate,
    },
  ],
});

/** Samples nothing, and admits the padding. */
export const closingFilter = (lease: Lease, logged: Document): Document => ({
  $or: [logged, { 'command.comment': PADDING_COMMENT }, { appName: leaseText(lease) }],
});
