/** `belay restore revert`. */

import type { WriteRow } from '../../../api/oplogSearch.ts';
import { earlierRevert, type RevertSpec, revertObstacle, revertOfRow } from '../../../api/revert.ts';
import { belay } from '../../../base/commandLine.ts';
import { refused, usage } from '../../../base/error.ts';
import { formatPosition, parsePosition, timestampOf } from '../../../base/oplogPosition.ts';
import { definedFields } from '../../../base/records.ts';
import { formatMoment, HOUR, type Millis, SECOND } from '../../../base/units.ts';
import { describeRow, rowsOf } from '../../../model/display/destructiveWrites.ts';
import { exampleCells, selectedCells } from '../../../model/display/revert.ts';
import { databaseOf, isWholeDatabase } from '../../../model/kinds/restoreNames.ts';
import type { Revert, SelectedWrites } from '../../../model/kinds/revert.ts';
import type { RevertExample } from '../../../protocol/revert.ts';
import { getObject, hasKind, listAll } from '../../core/connection/client.ts';
import { type Context, inform, structured, warn } from '../../core/context.ts';
import { noChanges } from '../../core/exit.ts';
import { create, followJob, jobDocument, resultOf, showResult } from '../../core/jobs.ts';
import { flag, type Options, text } from '../../core/options.ts';
import { table } from '../../core/output.ts';
import { timeOf, timestampOf as timeText } from '../../core/time.ts';
import { selectedCollections } from './collectionOptions.ts';
import { runRestore } from './commands.ts';
import { search } from './find.ts';

/** A run across collections is followed for this long. The search warns if it may go on. */
const ROW_PERIOD: Millis = HOUR;
const MAX_ROWS = 1_000;

const listOf = (options: Options, name: string): readonly string[] | undefined =>
  text(options, name)
    ?.split(',')
    .map((each) => each.trim());

/** The search's --collection that finds the wanted part of a row. */
function scopeOf([only, ...others]: readonly string[] = []): string | undefined {
  if (only === undefined || others.length > 0) return undefined;
  return isWholeDatabase(only) ? databaseOf(only) : only;
}

async function rowAt(context: Context, database: string, options: Options): Promise<WriteRow | undefined> {
  const position = text(options, 'position');
  if (position === undefined) return undefined;
  const since = parsePosition(position)?.time ?? 0;
  const period = { since, until: since + ROW_PERIOD };
  // A run begins with another position than its later collections.
  for (const collection of new Set([scopeOf(selectedCollections(options)), undefined])) {
    const report = await search({ ...context, quiet: true }, database, period, {
      collection,
      all: true,
      limit: MAX_ROWS,
    });
    const row = [...rowsOf<WriteRow>(report), ...report.items].find((each) => each.position === position);
    if (row === undefined) continue;
    for (const warning of report.warnings) warn(context, warning);
    return row;
  }
  return undefined;
}

/** The position that --until names. A time includes its whole second, but no writes that are not saved yet. */
async function untilOf(context: Context, database: string, options: Options): Promise<string | undefined> {
  const until = text(options, 'until');
  if (until === undefined || parsePosition(until) !== undefined) return until;
  const time = timeOf('until', until, context.now());
  const end = time - (time % SECOND) + SECOND;
  const body = { database, replace: true };
  const latest = await context.client.call('POST namespaces/{ns}/restore-targets', {
    params: { ns: context.namespace },
    body,
  });
  const saved = parsePosition(('target' in latest && latest.target.oplogPosition) || '');
  const wanted = timestampOf({ time: end });
  return formatPosition(saved && timestampOf(saved) < wanted ? timestampOf(saved) : wanted);
}

async function selectionOf(context: Context, database: string, options: Options): Promise<RevertSpec> {
  const { client, namespace: ns } = context;
  const [position, time] = [text(options, 'position'), text(options, 'time')];
  const findCommand = belay(ns, 'restore', 'find', database);
  if ((position ?? time) === undefined)
    throw usage(
      'no mistake is specified',
      `add the --position that ${findCommand} shows, or --time, --until and --collection`,
    );
  const { spec } = await getObject(client, 'mongodb', ns, database);
  const [namespaces, filter] = [selectedCollections(options), text(options, 'filter')];
  const row = await rowAt(context, database, options);
  const until = await untilOf(context, database, options);
  const writes = listOf(options, 'writes') as Revert['writes'];
  const choices = definedFields({ until, writes, fields: listOf(options, 'fields'), filter });
  if (row === undefined) {
    if (namespaces === undefined || until === undefined)
      throw usage(
        position
          ? `no drop or burst begins at the position ${position}`
          : '--time needs --until and --collection',
        `take a position from ${findCommand}, or select the writes with --until and --collection`,
      );
    const pointInTime = time && timeText('time', time, context.now());
    return { namespaces, ...definedFields({ oplogPosition: position, pointInTime }), revert: choices };
  }
  const obstacle = revertObstacle(row, spec.type === 'ShardedCluster');
  if (obstacle !== null)
    throw refused(
      `the ${describeRow(row)} cannot be taken back, because ${obstacle}`,
      `use a command with --as or --replace that ${findCommand} --since ${formatMoment(parsePosition(row.position)?.time ?? 0)} shows`,
    );
  const own = await revertOfRow(client.call, { ns, name: database }, row, { namespaces, filter });
  if (Object.keys(choices).length === 0) return own;
  // With --writes, the row no longer says how the writes were sent.
  return { ...own, revert: { ...own.revert, ...(writes && { sources: undefined }), ...choices } };
}

interface Preview {
  readonly selected: SelectedWrites | undefined;
  readonly examples: readonly RevertExample[];
}

/** Only a Restore can recover the earlier documents, so the preview is one that changes nothing. */
async function preview(
  context: Context,
  database: string,
  options: Options,
  spec: RevertSpec,
): Promise<Preview> {
  const { client, namespace: ns } = context;
  const { startWithin, backup } = options;
  const fields = { ...spec, backup, startWithin, revert: { ...spec.revert, preview: true } };
  const job = await create(context, jobDocument(context, 'Restore', database, {}, fields));
  const ended = await followJob(context, job, options['timeout'] as Millis);
  const params = { ns, name: job.metadata.name };
  if (!hasKind(ended, 'Restore') || ended.status?.state !== 'Succeeded')
    throw refused(`the preview has ended with the state ${resultOf(ended)}`);
  const { items } = await client.call('GET namespaces/{ns}/restores/{name}/examples', { params });
  await client.call('DELETE namespaces/{ns}/{plural}/{name}', { params: { ...params, plural: 'restores' } });
  return { selected: ended.status.revert?.selected, examples: items };
}

function previewText({ selected, examples }: Preview): string {
  if (!selected?.collections.length) return 'No write matches the selection.\n';
  const counts = table(['COLLECTION', 'WRITE', 'FIELD', 'COUNT'], selectedCells(selected));
  const values = table(['COLLECTION', '_ID', 'FIELD', 'BEFORE', 'AFTER'], examples.map(exampleCells));
  return `${counts}\n\nExamples:\n${values}\n`;
}

export async function revert(context: Context, options: Options, database: string): Promise<void> {
  const { client, namespace, io } = context;
  const spec = await selectionOf(context, database, options);
  const earlier = options['name']
    ? undefined
    : earlierRevert(await listAll(client, 'restores', namespace), database, spec);
  if (earlier !== undefined) {
    inform(
      context,
      `restores/${earlier.metadata.name} has already taken these writes back; to try its conflicts again, add --name NAME`,
    );
    await showResult(context, earlier, 'Succeeded');
    throw noChanges();
  }
  await runRestore(context, database, `revert ${database} ${JSON.stringify(spec)}`, options, async () => {
    const isReviewed = flag(options, 'plan') || (!flag(options, 'yes') && io.ask !== null);
    const found = isReviewed && spec.revert ? await preview(context, database, options, spec) : undefined;
    if (found && structured(context) === null) context.terminal.out(previewText(found));
    return { spec: { ...spec, backup: options['backup'] }, details: found && { revert: found } };
  });
}
