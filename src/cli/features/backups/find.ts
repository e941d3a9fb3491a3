/** `belay restore find`. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { DestructiveWrites, SwapRow, WriteRow } from '../../../api/oplogSearch.ts';
import { revertObstacle } from '../../../api/revert.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatList, SECOND } from '../../../base/units.ts';
import {
  byPosition,
  cutText,
  describeRow,
  historyText,
  lostCountText,
  rowsOf,
  selectorsOf,
} from '../../../model/display/destructiveWrites.ts';
import { MAX_NAMESPACES, sameDatabase, suffixedDatabase } from '../../../model/kinds/restoreNames.ts';
import { MIN_BURST_WRITES } from '../../../protocol/oplogSearch.ts';
import { type Context, inform, printData, structured } from '../../core/context.ts';
import { flag, type Options, text } from '../../core/options.ts';
import { inLine, section, table } from '../../core/output.ts';
import { collectionOptions } from './collectionOptions.ts';
import { periodOf } from './period.ts';
import { findDatabase } from './restorePoint.ts';
import { listWrites } from './writes.ts';

type Row = WriteRow & {
  readonly commands: readonly string[];
  readonly replaceCommands: readonly string[];
  readonly revertCommand: string | undefined;
};

interface Database {
  readonly namespace: string;
  readonly name: string;
  readonly exists: boolean;
  readonly isSharded: boolean;
}

const OWN_NAME_HINT =
  'MongoDB cannot rename a database. The second command with --as keeps its name, and works unless one of its collections exists again.';
const TTL_HINT =
  'If a TTL deleted these documents, add --pause-expiry when you restore them, or the TTL deletes them again.';
const SEVERAL_RESTORES_HINT = `A restore takes at most ${MAX_NAMESPACES} names, so run each command with --replace.`;
const HISTORY_NOTES = {
  replaced:
    'The current data does not have this write. A restore of all data to this position would lose every write since.',
  earlier: 'The database has been restored since, so its current data may not have this write.',
} as const;
const INCOMPLETE_RUN = `Collections with fewer than ${MIN_BURST_WRITES} such writes a second may be missing, also before its start; check the others.`;

export async function search(
  context: Context,
  name: string,
  wanted: ReturnType<typeof periodOf>,
  filter: {
    readonly collection: string | undefined;
    readonly all: boolean;
    readonly limit: number | undefined;
  },
): Promise<DestructiveWrites> {
  let period = wanted;
  const announced = new Set<string>();
  for (let shown = -1; ; await sleep(SECOND)) {
    const report = await context.client.call('GET namespaces/{ns}/mongodb/{name}/destructive-writes', {
      params: { ns: context.namespace, name },
      query: { ...filter, ...period },
    });
    if (report.done) return report;
    period = { since: Date.parse(report.since), until: Date.parse(report.until) };
    const rows = rowsOf<WriteRow>(report);
    for (const row of rows.toReversed()) {
      const id = `${row.position} ${row.kind} ${row.namespace}`;
      const line = `found so far: ${describeRow(row)} at ${row.time}, position ${row.position}`;
      if (!announced.has(id)) inform(context, inLine(line));
      announced.add(id);
    }
    if (report.percent !== shown)
      inform(context, `reading the oplog: ${report.percent}%, ${rows.length} found`);
    shown = report.percent;
  }
}

/** Undefined if no usable snapshot precedes the row. */
function restoreCommand(
  { backup, position }: WriteRow,
  { namespace }: Database,
): ((...words: readonly string[]) => string) | undefined {
  if (backup === undefined) return undefined;
  return (...words) => belay(namespace, 'restore', ...words, '--backup', backup, '--position', position);
}

/** The copies come first, for a run those of its first collection, and the restore of the whole database last. `wanted` is the value of --collection. */
function commandsFor(row: WriteRow, database: Database, wanted = ''): readonly string[] {
  const [restore, { name, exists }] = [restoreCommand(row, database), database];
  if (restore === undefined) return [];
  if (!exists) return [restore('clone', name, name)];
  const suffix = `_${row.position.replace(':', '_')}`;
  const copy = (from: string, to: string): string =>
    restore('create', name, '--collection', from, '--as', to);
  const rewind = restore('create', name);
  if (row.copyable) return [copy(row.namespace, row.namespace + suffix), rewind];
  if (row.kind !== 'dropDatabase') return [rewind];
  if (wanted.includes('.')) return [copy(wanted, wanted + suffix), rewind];
  const newNames = [suffixedDatabase(row.namespace, suffix), sameDatabase(row.namespace)];
  return [...newNames.map((to) => copy(`${row.namespace}.*`, to)), rewind];
}

/** Together they rewind exactly the row's collections. There are several if one Restore cannot take all names. */
function replaceCommandsFor(row: WriteRow, database: Database, wanted = ''): readonly string[] {
  const restore = restoreCommand(row, database);
  if (restore === undefined || !database.exists || row.history === 'replaced') return [];
  const namespaces = wanted.includes('.') ? [wanted] : selectorsOf(row);
  const batches = Map.groupBy(namespaces, (_, index) => Math.floor(index / MAX_NAMESPACES));
  return [...batches.values()].map((batch) =>
    restore('create', database.name, ...collectionOptions(batch), '--replace'),
  );
}

function revertCommandFor(
  row: WriteRow,
  { namespace, name, exists, isSharded }: Database,
  wanted = '',
): string | undefined {
  if (!exists || revertObstacle(row, isSharded) !== null) return undefined;
  // Without the search's own limit, the row could have further collections.
  const scope = wanted === '' ? [] : collectionOptions(wanted.includes('.') ? [wanted] : selectorsOf(row));
  return belay(namespace, 'restore', 'revert', name, '--position', row.position, ...scope);
}

/** The smallest collections are the ones to check, because the application may have made their writes. */
function runNotes({ kind, collections, complete }: WriteRow): readonly string[] {
  if (collections === undefined) return [];
  const small = collections.filter(({ count }) => count < MIN_BURST_WRITES).map(({ namespace }) => namespace);
  const hasSmall = small.length > 0 && (kind === 'update' || kind === 'delete');
  return [
    `The run reached ${collections.at(-1)?.namespace} last, at ${collections.at(-1)?.time}; -o json lists each collection.`,
    ...(hasSmall ? [`It includes ${formatList(small)}, with fewer than ${MIN_BURST_WRITES} writes.`] : []),
    ...(complete ? [] : [INCOMPLETE_RUN]),
  ];
}

function printCommands({ terminal }: Context, row: Row): void {
  const { commands, replaceCommands } = row;
  const offersOwnName = row.kind === 'dropDatabase' && commands.length > 2;
  const lines = [
    ...(row.history && row.history !== 'current' ? [HISTORY_NOTES[row.history]] : []),
    ...(row.revertCommand ? [row.revertCommand] : []),
    ...commands.slice(0, -1),
    ...replaceCommands,
    commands.at(-1) ?? 'no usable snapshot precedes it',
    ...(offersOwnName ? [OWN_NAME_HINT] : []),
    ...(replaceCommands.length > 1 ? [SEVERAL_RESTORES_HINT] : []),
    ...(row.kind === 'delete' && replaceCommands.length > 0 ? [TTL_HINT] : []),
    ...runNotes(row),
  ];
  terminal.out(`\n${section(inLine(`Before the ${describeRow(row)} at ${row.time}:`), lines).join('')}`);
}

function printOmissions({ terminal }: Context, report: DestructiveWrites): void {
  const { cut, recurring } = report;
  const rows = rowsOf(report);
  if (cut)
    terminal.out(
      `Not shown: ${cutText(cut, rows)}; raise --limit, or narrow --since, --until or --collection.`,
    );
  if (recurring) terminal.out(`Not shown: ${recurring} recurring; --all lists them.`);
}

/** The last cell has any further words, so that a script finds the others by their number. */
function cellsOf(row: Row | SwapRow): readonly string[] {
  if ('restore' in row) {
    const [first = '', ...others] = row.namespaces;
    const more = others.length > 0 ? `and ${others.length} more, ` : '';
    return [row.time, 'swap', first, '-', row.position, `${more}by restore ${row.restore}`];
  }
  const notes = [row.collections && `and ${row.collections.length - 1} more`, historyText(row.history)];
  return [
    row.time,
    row.kind,
    row.namespace,
    lostCountText(row),
    row.position,
    notes.filter(Boolean).join(', '),
  ];
}

export async function find(context: Context, options: Options, name: string): Promise<void> {
  if (flag(options, 'writes')) return listWrites(context, options, name);
  const { terminal, namespace } = context;
  const collection = text(options, 'collection');
  const filter = { collection, all: flag(options, 'all'), limit: options['limit'] as number | undefined };
  const report = await search(context, name, periodOf(context, options), filter);
  const object = await findDatabase(context, name);
  const database = {
    namespace,
    name,
    exists: object !== null,
    isSharded: object?.spec.type === 'ShardedCluster',
  };
  const withCommands = (row: WriteRow): Row => ({
    ...row,
    revertCommand: revertCommandFor(row, database, collection),
    commands: commandsFor(row, database, collection),
    replaceCommands: replaceCommandsFor(row, database, collection),
  });
  const [items, runs] = [report.items.map(withCommands), (report.runs ?? []).map(withCommands)];
  for (const warning of report.warnings) terminal.err(inLine(`warning: ${warning}`));
  if (structured(context)) return printData(context, { ...report, items, runs });
  const scope = collection
    ? ` for the ${collection.includes('.') ? 'collection' : 'database'} ${inLine(collection)}`
    : '';
  terminal.out(
    `Searched ${report.since} to ${report.until}${scope}; --since and --until select another period.`,
  );
  const newestFirst = rowsOf({ items, runs }).toReversed();
  const { swaps = [] } = report;
  const cells = [...rowsOf({ items, runs }), ...swaps].sort(byPosition).reverse().map(cellsOf);
  const headers = ['TIME', 'WRITE', 'COLLECTION', 'DOCUMENTS', 'POSITION', 'NOTE'];
  const width = cells.some((row) => row.at(-1) !== '') ? headers.length : headers.length - 1;
  terminal.out(
    cells.length === 0
      ? 'No drops or unusual bursts were found.'
      : table(
          headers.slice(0, width),
          cells.map((row) => row.slice(0, width)),
        ),
  );
  if (newestFirst.length === 0 && database.exists && text(options, 'until') === undefined)
    terminal.out(
      `The saved oplog ends at ${report.until}. Fewer than ${MIN_BURST_WRITES} writes a second are no burst; --writes counts all writes, and belay restore revert --time takes them back.`,
    );
  printOmissions(context, report);
  for (const row of newestFirst) printCommands(context, row);
}
