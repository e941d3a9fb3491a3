/** Follows the settings of a database through the oplog that a logical restore replays. */
import { BSON, type Document } from 'mongodb';
import type { Operation } from '../../../collections/oplog/operation.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import { CLUSTER_COLLECTIONS, type ClusterDocuments } from '../../settings/cluster.ts';
import { changedBy } from '../../settings/contents.ts';

interface Write {
  readonly op: string;
  readonly collection: string;
  readonly id: unknown;
  readonly body: Document;
  readonly duringBackup: boolean;
}

/** Applies the `diff` of an update entry, in which `u` sets, `i` inserts, `d` deletes, and `s` descends into a field. */
function withDiff(value: unknown, diff: Document): unknown {
  const changed: Document = diff['a'] ? [...((value ?? []) as unknown[])] : { ...(value as Document) };
  for (const [key, change] of Object.entries(diff)) {
    const field = key.slice(1);
    if (key === 'l') changed['length'] = Number(change);
    else if (key === 'u' || key === 'i') Object.assign(changed, change);
    else if (key === 'd') for (const name of Object.keys(change)) delete changed[name];
    else if (key.startsWith('u')) changed[field] = change;
    else if (key.startsWith('s')) changed[field] = withDiff(changed[field], change);
  }
  return changed;
}

function withWrite(documents: readonly Document[], { op, id, body }: Write): readonly Document[] {
  const others = documents.filter(({ _id }) => _id !== id);
  const old = documents.find(({ _id }) => _id === id);
  if (op === 'd') return others;
  if (op === 'i' || body['diff'] === undefined) return [...others, body];
  return old === undefined ? others : [...others, withDiff(old, body['diff']) as Document];
}

/** Every sharded backup has such entries, because PBM stops the balancer. */
export const writesBalancerSettings = (entry: RawDocument): boolean =>
  entry.text('ns') === 'config.settings' &&
  ['balancer', 'automerge'].includes(entry.document(entry.text('op') === 'u' ? 'o2' : 'o').text('_id'));

export class SettingsChanges {
  /** The keys of the recorded contents that change after the backup. */
  readonly changed = new Set<string>();
  readonly #writes: Write[] = [];

  /**
   * Returns true if PBM must not replay the operation, because Belay sets its result afterwards. The shards' documents name
   * the source's hosts, and PBM's own commands would wait for a default write concern that the target may not satisfy.
   */
  add({ entry, op, command, db, collection }: Operation, duringBackup: boolean): boolean {
    if (!duringBackup) for (const key of changedBy(entry)) this.changed.add(key);
    if (db !== 'config' || command !== '' || !CLUSTER_COLLECTIONS.some((name) => name === collection))
      return false;
    const read = (field: string): Document =>
      BSON.deserialize(entry.document(field).bytes, { promoteValues: false });
    const id: unknown = read(op === 'u' ? 'o2' : 'o')['_id'];
    this.#writes.push({ op, collection, id, body: read('o'), duringBackup });
    // PBM skips the cluster parameters by itself.
    return collection !== 'clusterParameters';
  }

  /** `documents` are those at the end of the backup or, with `dumped`, those of some moment during it. */
  applyTo(documents: ClusterDocuments, dumped: boolean): ClusterDocuments {
    const apply = (name: keyof ClusterDocuments): readonly Document[] =>
      this.#writes
        .filter(({ collection, duringBackup }) => collection === name && (dumped || !duringBackup))
        .reduce(withWrite, documents[name]);
    return {
      settings: apply('settings'),
      clusterParameters: apply('clusterParameters'),
      shards: apply('shards'),
    };
  }
}
