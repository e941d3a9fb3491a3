/** Samples the live members, restores a copy, and runs the samples on it before and after the change. */
import { type MongoClient, MongoServerError } from 'mongodb';
import { formatDuration, formatMoment, type Millis, SECOND } from '../../../base/units.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import type { RehearsalResult } from '../../../model/kinds/rehearsal.ts';
import type { SamplingSummary } from '../../../model/kinds/rehearsalReport.ts';
import { compareSeries } from '../../../model/mongodb/series.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { RehearsalJob } from '../../../protocol/recovery.ts';
import { abortable, bounded, systemClock } from '../../../system/clock.ts';
import { measuring, type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { type LiveMember, withLiveMembers } from '../profiler/members.ts';
import { restoreCopy, withCopy } from './copy.ts';
import { type ChangedIndexes, changeIndexes, checkIndexChange } from './indexChange.ts';
import { BEFORE } from './replay/outcomes.ts';
import { replaySamples } from './replay/replay.ts';
import { buildReport } from './replay/report.ts';
import { readUse, type Use, untestedUse, useBetween } from './sampling/indexUse.ts';
import { sampleWorkload } from './sampling/sample.ts';

const CHECK_LIMIT: Millis = 5 * SECOND;
const AFTER_INDEXES = 'after the change';

export interface RehearsalHost {
  readonly config: () => MemberGoalConfig | null;
  /** The path of this version's mongod, which is installed if necessary. */
  readonly install: (version: string) => Promise<string>;
}

/** Connects anew for each stage, because the credentials may have been rotated. */
async function withMembers<T>(
  host: RehearsalHost,
  job: RehearsalJob,
  work: (members: readonly LiveMember[]) => Promise<T>,
): Promise<T> {
  const config = host.config();
  if (config === null) throw new RecoveryFailure('member', 'the member has no configuration');
  return withLiveMembers(config, job.members, work);
}

async function sample(
  context: RecoveryContext,
  job: RehearsalJob,
  members: readonly LiveMember[],
): Promise<{ readonly sampling: SamplingSummary; readonly liveUse: readonly Use[] }> {
  const { directory, signal } = context;
  const { indexes = [], sampling } = job;
  const [index] = indexes;
  context.progress('sample', 0, 0, `sampling commands for ${formatDuration(sampling.durationMillis)}`);
  // One member may lag or be down. The copy is checked in any case.
  for (const each of indexes)
    await Promise.any(
      members.map(({ client }) => bounded(systemClock, checkIndexChange(client, each), CHECK_LIMIT)),
    ).catch(({ errors }: AggregateError) => {
      const refusal = errors.find((error) => error instanceof RecoveryFailure);
      if (refusal !== undefined) throw refusal;
    });
  const databases = index && { databases: [splitNamespace(index.collection)[0]] };
  const before = await readUse(members, indexes);
  const end = performance.now() + sampling.durationMillis;
  const summary = await measuring(
    context,
    () => Math.min(performance.now(), end),
    sampleWorkload({
      members,
      directory,
      signal,
      ...sampling,
      ...databases,
      withoutProfiler: job.withoutProfiler === true,
    }),
  );
  return { sampling: summary, liveUse: useBetween(before, await readUse(members, indexes)) };
}

async function rehearse(
  context: RecoveryContext,
  job: RehearsalJob,
  host: RehearsalHost,
): Promise<RehearsalResult> {
  const { directory, signal } = context;
  const { version, fcv, indexes = [] } = job;
  const [index] = indexes;
  // A build that cannot be installed ends the sampling at once.
  const unavailable = new AbortController();
  const installed = version === undefined ? Promise.resolve('') : host.install(version);
  installed.catch((failure) => unavailable.abort(failure));
  const { sampling, liveUse } = await withMembers(host, job, (members) =>
    sample({ ...context, signal: AbortSignal.any([signal, unavailable.signal]) }, job, members),
  );
  const runs: string[] = [];
  const basis = { directory, sampling, runs, ...(index && { namespace: index.collection }) };
  const warnOfUse = (copyUse: readonly Use[]): void => {
    for (const warning of untestedUse(liveUse, copyUse, job.sampling.primaryOnly)) context.warn(warning);
  };
  if (sampling.samples === 0) {
    warnOfUse([]);
    return { report: buildReport(basis) };
  }
  const replay = (client: MongoClient, run: string): Promise<void> => {
    const when = run === BEFORE ? 'before the change' : run === AFTER_INDEXES ? run : `on ${run}`;
    context.progress('run', 0, 0, `running the samples ${when}`);
    if (run !== BEFORE) runs.push(run);
    let replayed = 0;
    const replaying = replaySamples(client, { directory, run, signal, progress: () => replayed++ });
    return measuring(context, () => replayed, replaying);
  };
  if (version !== undefined)
    context.progress('files', 0, 0, `looking for MongoDB ${version}, and installing it if necessary`);
  // The installation has its own limits.
  const mongod = await measuring(context, Date.now, abortable(installed, signal));
  context.progress('files');
  const dataAsOf = formatMoment(
    await withMembers(host, job, (members) => restoreCopy(context, job, members)),
  );
  // All runs get the same cache, so that their times are comparable.
  const budget = context.memory();
  const original = { ...context, memory: () => budget };
  const upgraded = version && { ...original, version, mongod };
  const changed = await withCopy(original, async (client): Promise<ChangedIndexes | undefined> => {
    await replay(client, BEFORE);
    if (index === undefined) return undefined;
    warnOfUse(await readUse([{ name: 'copy', client }], indexes));
    context.progress('change', 0, 0, 'changing the indexes of the copy');
    const result = await changeIndexes(client, index.collection, indexes);
    await replay(client, AFTER_INDEXES);
    return result;
  });
  if (upgraded) {
    context.progress('change', 0, 0, `starting the copy with MongoDB ${version}`);
    await withCopy(upgraded, async (client) => {
      await replay(client, upgraded.version);
      if (fcv === undefined) return;
      context.progress('change', 0, 0, `raising the FCV of the copy to ${fcv}`);
      const confirm = compareSeries(upgraded.version, '7.0') >= 0 && { confirm: true };
      await client.db('admin').command({ setFeatureCompatibilityVersion: fcv, ...confirm });
      await replay(client, `${version} with FCV ${fcv}`);
    });
  }
  const report = buildReport({ ...basis, effects: changed?.effects ?? [] });
  return { report, dataAsOf, ...(changed && { indexes: changed.indexes }) };
}

export async function runRehearsal(
  context: RecoveryContext,
  job: RehearsalJob,
  host: RehearsalHost,
): Promise<RehearsalResult> {
  let activity = '';
  const progress: RecoveryContext['progress'] = (stage, done, total, message) => {
    activity = message ?? 'restoring the copy';
    context.progress(stage, done, total, message);
  };
  return rehearse({ ...context, progress }, job, host).catch((error: unknown) => {
    // The server's message can quote documents.
    if (error instanceof MongoServerError)
      throw new RecoveryFailure('source', `error ${error.code} (${error.codeName}) while ${activity}`);
    throw error;
  });
}
