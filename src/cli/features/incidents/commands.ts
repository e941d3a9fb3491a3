/** `belay incidents`, `belay incident` and `belay silence`. */
import type { Incident, IncidentDetails } from '../../../api/incidents.ts';
import { belay } from '../../../base/commandLine.ts';
import { usage } from '../../../base/error.ts';
import { DAY, formatLimit, formatMoment } from '../../../base/units.ts';
import { crashText, impactText, shortTimeline, type TimelineRow } from '../../../model/display/incidents.ts';
import { nextStepText } from '../../../model/display/summary.ts';
import {
  type Context,
  databaseName,
  inform,
  printData,
  printResult,
  structured,
} from '../../core/context.ts';
import { flag, type Options, text } from '../../core/options.ts';
import { section, table } from '../../core/output.ts';
import { periodOf } from '../../core/time.ts';

const durationOf = ({ startedAt, endedAt }: Incident, now: number): string =>
  formatLimit(Math.max(0, (endedAt === undefined ? now : Date.parse(endedAt)) - Date.parse(startedAt)));

export async function listIncidents(
  context: Context,
  name: string | undefined,
  options: Options,
): Promise<void> {
  const { client, terminal, namespace: ns } = context;
  const all = flag(options, 'allNamespaces');
  const database = name && databaseName(name);
  const query = {
    ...periodOf(text(options, 'since'), text(options, 'until'), context.now()),
    database,
    open: flag(options, 'open'),
    limit: options['limit'] as number,
  };
  const { items, continue: more } = await (all
    ? client.call('GET incidents', { query })
    : client.call('GET namespaces/{ns}/incidents', { params: { ns }, query }));
  const [newest] = items;
  // A misspelt name must not look like a quiet night.
  if (newest === undefined && database && !all)
    await client.call('GET namespaces/{ns}/mongodb/{name}', { params: { ns, name: database } });
  if (more !== null) inform(context, 'there are older incidents; use --limit or --until');
  if (structured(context)) return printData(context, items);
  if (newest === undefined) return terminal.err(`no incidents${all ? '' : ` in namespace ${ns}`}`);
  if (context.output === 'name') return terminal.out(items.map(({ id }) => id).join('\n'));
  const rows = items.map((incident) => [
    incident.id,
    all ? `${incident.namespace}/${incident.database}` : incident.database,
    incident.startedAt,
    durationOf(incident, context.now()),
    incident.state === 'Open' && incident.acknowledged ? 'Acknowledged' : incident.state,
    impactText(incident),
    incident.cause,
  ]);
  terminal.out(table(['ID', 'DATABASE', 'STARTED', 'DURATION', 'STATE', 'IMPACT', 'CAUSE'], rows));
  inform(context, `see a timeline: ${belay(newest.namespace, 'incident', 'show', newest.id)}`);
}

/** For `belay describe`: the database's silence, and its latest incidents of the last week. */
export async function incidentFields(context: Context, database: string): Promise<[string, string][]> {
  const { client, namespace: ns } = context;
  const query = { database, since: formatMoment(context.now() - 7 * DAY), limit: 3 };
  const [silences, incidents] = await Promise.all([
    client.call('GET silences'),
    client.call('GET namespaces/{ns}/incidents', { params: { ns }, query }),
  ]);
  const fields: [string, string][] = [];
  const silenced = silences.items.find((each) => each.namespace === ns && each.database === database);
  if (silenced) fields.push(['Silenced', `until ${silenced.until}, by ${silenced.by}`]);
  for (const incident of incidents.items) {
    const { id, startedAt, endedAt } = incident;
    const time = endedAt ? `between ${startedAt} and ${endedAt}` : `since ${startedAt}`;
    fields.push(['Incident', `${impactText(incident)} ${time}: ${belay(ns, 'incident', 'show', id)}`]);
  }
  return fields;
}

const rowText = ({ message, count, lastAt }: TimelineRow): string =>
  count === 1 ? message : `${message} (${count} times, last at ${lastAt})`;

function sectionsOf(incident: IncidentDetails): readonly string[] {
  const { current, crashes = [] } = incident;
  const { rows, earlierChanges } = shortTimeline(incident);
  return [
    ...section('Wrong now', current?.problems),
    ...section(
      'Next steps',
      current?.remedies.map((remedy) => nextStepText(remedy)),
    ),
    ...crashes.flatMap((crash) => section(`Crash at ${crash.at}`, [crashText(crash), ...crash.logLines])),
    table(
      ['TIME', 'SOURCE', 'REASON', 'MESSAGE'],
      rows.map((row) => [row.at, row.source, row.reason, rowText(row)]),
    ),
    ...section(
      'Changes before the incident',
      earlierChanges.map((row) => `${row.at}  ${rowText(row)}`),
    ),
  ];
}

export async function showIncident(context: Context, name: string): Promise<void> {
  const params = { ns: context.namespace, name };
  const incident = await context.client.call('GET namespaces/{ns}/incidents/{name}', { params });
  const { acknowledged: seen, endedAt = 'not yet' } = incident;
  const facts = table(null, [
    ['Database:', `${incident.namespace}/${incident.database}`],
    ['State:', incident.state],
    ['Started:', incident.startedAt],
    ['Ended:', `${endedAt}, after ${durationOf(incident, context.now())}`],
    ['Impact:', `${impactText(incident)} (${incident.severity})`],
    ['Cause:', incident.cause],
    ['Alerts:', incident.alerts.join(', ')],
    ...(seen ? [['Acknowledged:', `${seen.at} by ${seen.by}${seen.note ? `: ${seen.note}` : ''}`]] : []),
  ]);
  await printResult(context, incident, [facts, ...sectionsOf(incident)].join('\n\n'), name);
}

export async function acknowledge(context: Context, name: string, note: string | undefined): Promise<void> {
  const incident = await context.client.call('POST namespaces/{ns}/incidents/{name}/acknowledge', {
    params: { ns: context.namespace, name },
    body: { note },
  });
  await printResult(context, incident, `incident ${name} of ${incident.database} acknowledged`, name);
}

export async function silence(context: Context, word: string | undefined, options: Options): Promise<void> {
  const [duration, reason, end] = [text(options, 'for'), text(options, 'reason'), flag(options, 'end')];
  if ((word ?? duration ?? reason) === undefined && !end) return listSilences(context);
  if (word === undefined || (duration === undefined && !end))
    throw usage(
      'a silence needs a database, and --for or --end',
      'for example: belay silence orders --for 2h',
    );
  const name = databaseName(word);
  const params = { ns: context.namespace, name };
  if (duration === undefined) {
    await context.client.call('DELETE namespaces/{ns}/mongodb/{name}/silence', { params });
    return printResult(context, { name }, `${name} is no longer silenced`, name);
  }
  const set = await context.client.call('PUT namespaces/{ns}/mongodb/{name}/silence', {
    params,
    body: { duration, reason },
  });
  await printResult(context, set, `${name} is silenced until ${set.until}`, name);
}

async function listSilences(context: Context): Promise<void> {
  const { items } = await context.client.call('GET silences');
  if (items.length === 0 && !structured(context)) return context.terminal.err('no database is silenced');
  const rows = items.map(({ namespace, database, until, by, reason = '' }) => [
    namespace,
    database,
    until,
    by,
    reason,
  ]);
  const names = items.map(({ database }) => database).join('\n');
  await printResult(context, items, table(['NAMESPACE', 'DATABASE', 'UNTIL', 'BY', 'REASON'], rows), names);
}
