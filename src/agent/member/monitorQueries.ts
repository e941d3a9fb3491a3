import type { MonitorQuery, MonitorResult } from '../../protocol/monitor.ts';
import { BASIC_METRICS, emptyPeaks } from '../../protocol/peaks.ts';
import type { Layout } from '../core/layout.ts';
import { safeLogLine } from '../features/monitor/logLine.ts';
import { readLog, readLogRange } from '../features/monitor/logReader.ts';
import { withoutSamples } from '../features/profiler/sampledEntries.ts';
import type { Member } from './member.ts';

/** `find` throws for an unknown service. */
export async function answerMonitor(
  query: MonitorQuery,
  layout: Layout,
  members: Iterable<Member>,
  find: (serviceId: string) => Member,
): Promise<MonitorResult> {
  if (query.kind === 'clock') return Date.now();
  if (query.kind === 'latest')
    return [...members].flatMap(({ monitoring }) => monitoring.sampler.latest ?? []);
  if (query.kind === 'peaks' || query.kind === 'sizes') {
    const byId = new Map([...members].map(({ monitoring: { sampler } }) => [sampler.serviceId, sampler]));
    const samplers = query.serviceIds.map((id) => byId.get(id));
    if (query.kind === 'sizes') return samplers.map((one) => one?.sizes(query.withinMillis) ?? []);
    const { now, metrics = BASIC_METRICS } = query;
    const all = samplers.map((one) => one?.peaks(query, now, metrics) ?? emptyPeaks(query, metrics));
    return Buffer.concat(all.map(({ codes }) => new Uint8Array(codes.buffer))).toString('base64');
  }
  const member = find(query.serviceId);
  const { sampler, diagnostics } = member.monitoring;
  switch (query.kind) {
    case 'databases':
      return sampler.databaseNames();
    case 'collections':
      return diagnostics.collectionNames(query.database);
    case 'samples':
      return sampler.since(query.since);
    case 'diskUsage':
      return { usage: await diagnostics.diskUsage() };
    case 'collectionFiles':
      return diagnostics.collectionFiles(query.namespaces);
    case 'revertExamples':
      return member.features.recoveries.examplesOf(query.requestId);
    case 'swapRisks':
      return diagnostics.swapRisks(query.namespaces);
    case 'copySpace':
      return diagnostics.copySpace(query.namespaces);
    case 'collectionSpace':
      return diagnostics.collectionSpace(query.namespaces);
    case 'slowQueries':
      return diagnostics.slowQueries(query.since);
    case 'indexEstimates':
      return diagnostics.estimates.of(query.ids);
    case 'indexes':
      return diagnostics.indexes(query.only, query.after);
    case 'collations':
      return { use: await diagnostics.collations() };
    case 'shardKeys':
      return diagnostics.shardKeys();
    case 'drain':
      return member.features.drain.facts(query.shards);
    case 'unarchivedWrites':
      return { until: await member.features.backups.uploadWrites(query.location, query.from) };
    case 'currentOps':
      return diagnostics.currentOps(query.internal);
    case 'killOp':
      return diagnostics.killOp(query.id, query.login);
    case 'users':
      return diagnostics.users();
    case 'logOut':
      return diagnostics.logOut(query.users);
    case 'endSessions':
      return diagnostics.endSessions(query.users, query.login).then(() => ({}));
    case 'log':
    case 'logRange': {
      const { log } = layout.service(query.serviceId);
      const page = query.kind === 'log' ? readLog(log, query.tail, query.cursor) : readLogRange(log, query);
      const lines = withoutSamples(log, page.lines);
      return { ...page, lines: lines.map((line) => safeLogLine(line, (text) => member.redact(text))) };
    }
  }
}
