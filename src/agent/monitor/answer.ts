import type { MonitorQuery, MonitorResult } from '../../channel/monitor.ts';
import type { Layout } from '../layout.ts';
import type { Member } from '../member.ts';
import { safeLogLine } from './logLine.ts';
import { readLog } from './logReader.ts';

/** `find` throws for an unknown service. */
export async function answerMonitor(
  query: MonitorQuery,
  layout: Layout,
  members: Iterable<Member>,
  find: (serviceId: string) => Member,
): Promise<MonitorResult> {
  if (query.kind === 'latest') return [...members].flatMap(({ sampler }) => sampler.latest ?? []);
  const member = find(query.serviceId);
  if (query.kind === 'databases') return member.sampler.databaseNames();
  if (query.kind === 'samples') return member.sampler.since(query.since);
  const page = readLog(layout.service(query.serviceId).log, query.tail, query.cursor);
  return { ...page, lines: page.lines.map((line) => safeLogLine(line, (text) => member.redact(text))) };
}
