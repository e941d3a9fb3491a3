/** Takes back the drop of collections whose names an application has used again since. Each document counts as deleted. */
import type { Document, MongoClient } from 'mongodb';
import { formatList } from '../../../../base/units.ts';
import { eachDocument } from '../../../../collections/cursor.ts';
import { indexCommands } from '../../../../collections/indexBuild.ts';
import { liveIndexes } from '../../../../collections/liveCatalog.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import { canonical } from '../../../../collections/rawDocument.ts';
import { create } from '../collections/commands.ts';
import type { Definition } from '../collections/journal.ts';
import { findStored, isRefusal, write } from '../collections/live.ts';
import { expand } from '../collections/selection.ts';
import type { RecoveredNamespaces } from '../namespaces.ts';
import type { Change } from './changeLog.ts';
import { requireRevertible, unrevertibleKind } from './collections.ts';
import { documentValue, editsBetween, type Value } from './edits.ts';

type Warn = (message: string) => void;

/** The names of the dropped collections. Among several, it leaves out those that a revert cannot fill. */
export async function droppedCollections(
  recovered: RecoveredNamespaces,
  selected: readonly string[],
  warn: Warn,
): Promise<readonly string[]> {
  const all = await expand(recovered, selected);
  const names: string[] = [];
  for (const namespace of all.toSorted()) {
    const listed = await findStored(recovered.client, namespace);
    const kind = listed && all.length > 1 && unrevertibleKind(listed);
    if (kind) warn(`${namespace} is left out, because it is ${kind}; restore it with --as`);
    else names.push(await requireRevertible(recovered.client, namespace).then(() => namespace));
  }
  return names;
}

/** In the same order in each attempt. */
export async function* deletedDocuments(
  scratch: MongoClient,
  namespaces: readonly string[],
  filter: Document = {},
): AsyncGenerator<Change> {
  for (const namespace of namespaces) {
    const [db, find] = splitNamespace(namespace);
    for await (const document of eachDocument(scratch.db(db), { find, filter, sort: { _id: 1 } })) {
      const id = document.rawField('_id') as Value;
      yield { namespace, id, edits: editsBetween(documentValue(document.bytes), undefined) };
    }
  }
}

/** Creates the collection if it is absent, and adds its missing indexes, so that their unique keys hold while it is filled. */
export async function recreate(
  live: MongoClient,
  namespace: string,
  original: Definition,
  warn: Warn,
): Promise<void> {
  const [database, name] = splitNamespace(namespace);
  const db = live.db(database);
  if ((await findStored(live, namespace)) === null) await create(db, name, original.options);
  const current = await requireRevertible(live, namespace);
  const lost = [...original.options].filter(
    ([key, value]) => canonical(current.options.get(key)) !== canonical(value),
  );
  if (lost.length > 0)
    warn(`${namespace} was created again without its earlier ${formatList(lost.map(([key]) => key))}`);
  const existing = await liveIndexes(db, current.stored);
  for (const index of original.indexes) {
    const indexName = String(index.get('name'));
    if (existing.has(indexName)) continue;
    try {
      for (const command of indexCommands({ name, ...current }, new Map(), new Map([[indexName, index]])))
        await write(db, command);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      warn(
        `the index ${indexName} of ${namespace} could not be built on the current documents; create it again`,
      );
    }
  }
}
