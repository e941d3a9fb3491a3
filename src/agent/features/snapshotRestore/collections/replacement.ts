/** What a replacement checks and adds before it commits, and how it is undone or made final. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Document, MongoClient } from 'mongodb';
import { formatCount, formatList } from '../../../../base/units.ts';
import {
  kindOf,
  listedCollectionOf,
  publicName,
  publicNamespace,
} from '../../../../collections/collectionKind.ts';
import { eachDocument } from '../../../../collections/cursor.ts';
import { newDatabasesOf, OLD_NAMES } from '../../../../model/kinds/restoreNames.ts';
import type { RecoveryContext } from '../../../jobs/context.ts';
import { COPY_RETRY } from '../../../jobs/limits.ts';
import { dropAll, Journal, type Result, replacedPrefix, type Step, stepOf } from './journal.ts';
import { permanentFailure } from './live.ts';
import { isSelected } from './selection.ts';

export interface Prepared {
  readonly steps: readonly Step[];
  readonly result: Result;
  /** The selected names that stay as they are, although no step has them. */
  readonly untouched?: readonly string[];
}

const databasesOf = (from: readonly string[]): readonly string[] => newDatabasesOf({ from, to: OLD_NAMES });

/** The journal that a replacement has left. Its head is null if the job has not ended, or has replaced nothing. */
export const journalOfReplacement = (
  client: MongoClient,
  job: string,
  replaces: readonly string[],
): Journal => new Journal(client, { name: replacedPrefix(job), databases: databasesOf(replaces), replaces });

/** Lists the selected collections and views that exist now, and refuses those that cannot be set aside. */
export async function replaceableNames(
  client: MongoClient,
  selection: readonly string[],
): Promise<ReadonlySet<string>> {
  const names = new Set<string>();
  for (const database of databasesOf(selection))
    for await (const entry of eachDocument(client.db(database), { listCollections: 1 })) {
      const listed = listedCollectionOf(entry);
      const namespace = `${database}.${publicName(listed.name)}`;
      if (!isSelected(selection, namespace)) continue;
      if (kindOf(listed) === 'unknown' || entry.document('options').has('encryptedFields'))
        throw permanentFailure(
          `${namespace} uses Queryable Encryption or is of an unknown kind, so it cannot be set aside; name the other collections`,
        );
      names.add(namespace);
    }
  return names;
}

/** MongoDB renames no collection during an index build, so the swap would stop halfway. Each sighting counts as progress. */
async function awaitIndexBuilds(
  context: RecoveryContext,
  client: MongoClient,
  selection: readonly string[],
  advance: () => void,
): Promise<void> {
  for (;;) {
    const { inprog } = await client
      .db('admin')
      .command({ currentOp: 1, 'command.createIndexes': { $exists: true } });
    const namespaces = (inprog as readonly Document[]).map(({ ns }) => publicNamespace(String(ns)));
    const building = namespaces.find((namespace) => isSelected(selection, namespace));
    if (building === undefined) return;
    context.progress(
      'indexes',
      0,
      0,
      `waiting for an index build on ${building}; dropping that index ends it`,
    );
    advance();
    await sleep(COPY_RETRY, undefined, { signal: context.signal });
  }
}

/** Adds the steps that set aside later collections. Time series that are copied come last, so that the others change together. */
export async function prepareSwap(
  context: RecoveryContext,
  client: MongoClient,
  selection: readonly string[],
  { steps, result, untouched = [] }: Prepared,
  advance: () => void,
): Promise<Prepared> {
  await awaitIndexBuilds(context, client, selection, advance);
  const known = new Set([...steps.map(({ to }) => to), ...untouched]);
  const later = [...(await replaceableNames(client, selection))].filter((name) => !known.has(name)).sort();
  const notes = later.length === 0 ? [] : [`set aside ${formatList(later)}, which did not exist then`];
  const all = [...steps, ...later.map((name) => stepOf('remove', name))];
  const isSlow = ({ action }: Step): number => Number(action === 'refill');
  return {
    steps: all.sort((a, b) => isSlow(a) - isSlow(b)),
    result: { ...result, warnings: [...notes, ...result.warnings] },
  };
}

/** The steps that return the collections which `job` has replaced. */
export async function prepareUndo(
  client: MongoClient,
  job: string,
  selection: readonly string[],
): Promise<Prepared> {
  const journal = journalOfReplacement(client, job, selection);
  const steps = await journal.undoSteps();
  if (steps.length === 0)
    throw permanentFailure(
      `${journal.attempt.databases[0]}.${journal.attempt.name} does not exist, so that restore has replaced nothing, or the replaced data has been dropped or rewound since; restore to a time before it instead`,
    );
  const returned = steps.filter(({ action }) => action !== 'remove').length;
  const message = `returned ${formatCount(returned, 'collection')} of ${formatList(selection)}`;
  return { steps, result: { message, warnings: [] }, untouched: (await journal.steps()).map(({ to }) => to) };
}

/** Drops the collections that `job` has replaced. After an unfinished swap they may be the only ones, so they stay. */
export async function dropReplaced(
  client: MongoClient,
  job: string,
  selection: readonly string[],
  advance: () => void,
): Promise<string> {
  const journal = journalOfReplacement(client, job, selection);
  const { name, databases } = journal.attempt;
  const head = await journal.head();
  if (head !== null && head.done !== head.steps) return `kept ${name}, because its swap is unfinished`;
  // The journal is in the first database, and goes last.
  for (const database of databases.toReversed()) await dropAll(client.db(database), name, advance);
  return `dropped ${name}`;
}
