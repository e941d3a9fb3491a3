/** The application collections of one replica set, followed from a backup through its oplog. They are identified by UUID. */

import { indexesByName } from '../../../collections/indexes.ts';
import { isApplicationDatabase, isDumped, splitNamespace } from '../../../collections/namespace.ts';
import type { Operation } from '../../../collections/oplog/operation.ts';
import { canonical, type Fields, type RawDocument } from '../../../collections/rawDocument.ts';

export interface Collection {
  db: string;
  name: string;
  readonly options: Fields;
  /** By name, without the _id index. */
  readonly indexes: Map<string, Fields>;
  /** Absent if the oplog creates it. */
  readonly dump?: { readonly namespace: string; readonly bytes: number };
  /** Created by a transaction that may not have committed. */
  readonly tentative?: boolean;
}

/** Fields of collMod, and the options that they set. */
export const COLLMOD_OPTIONS: Readonly<Record<string, string>> = {
  validator: 'validator',
  validationLevel: 'validationLevel',
  expireAfterSeconds: 'expireAfterSeconds',
  cappedSize: 'size',
  cappedMax: 'max',
};

export class Catalog {
  readonly collections = new Map<string, Collection>();

  /** `specifications` are those of PBM's meta.pbm. `omitted` has the index options that it leaves out, by UUID and name. */
  constructor(specifications: readonly RawDocument[], omitted: (uuid: string, index: string) => Fields) {
    for (const spec of specifications) {
      const [db, name, uuid] = [spec.text('db'), spec.text('name'), spec.text('uuid')];
      if (uuid === '' || !isApplicationDatabase(db) || !isDumped(name)) continue;
      const indexes = indexesByName(spec.documents('indexes'));
      for (const [index, fields] of indexes)
        indexes.set(index, new Map([...fields, ...omitted(uuid, index)]));
      const dump = { namespace: `${db}.${name}`, bytes: Number(spec.uint64('size')) };
      this.collections.set(uuid, { db, name, options: spec.document('options').fields(), indexes, dump });
    }
  }

  /** The backup may already reflect a command that ran while it was taken, so each one is idempotent. */
  update({ entry, command, db, collection: name }: Operation, tentative: boolean): void {
    const uuid = entry.uuid('ui');
    const body = entry.document('o');
    if (command === 'create')
      this.collections.set(uuid, { db, name, options: body.fields(), indexes: new Map(), tentative });
    const collection = this.collections.get(uuid);
    if (collection === undefined) return;
    switch (command) {
      case 'drop':
        this.collections.delete(uuid);
        break;
      case 'renameCollection':
        this.collections.delete(body.uuid('dropTarget'));
        [collection.db, collection.name] = splitNamespace(body.text('to'));
        if (body.fields().get('stayTemp') !== true) collection.options.delete('temp');
        break;
      case 'createIndexes':
      case 'commitIndexBuild':
        for (const index of indexesByName(
          body.has('indexes')
            ? body.documents('indexes')
            : [body.has('spec') ? body.document('spec') : body.without(command)],
        ))
          collection.indexes.set(...index);
        break;
      // A backup also lists indexes that are still being built.
      case 'startIndexBuild':
      case 'abortIndexBuild':
        for (const spec of body.documents('indexes')) collection.indexes.delete(spec.text('name'));
        break;
      case 'dropIndexes':
        collection.indexes.delete(body.text('index'));
        break;
      case 'collMod':
        modify(collection, body);
    }
  }
}

function modify({ options, indexes }: Collection, body: RawDocument): void {
  for (const [field, value] of body.fields()) {
    const option = COLLMOD_OPTIONS[field];
    if (option !== undefined) options.set(option, value);
  }
  const change = body.document('index').fields();
  const index = [...indexes.values()].find(
    (spec) =>
      spec.get('name') === change.get('name') ||
      canonical(spec.get('key')) === canonical(change.get('keyPattern')),
  );
  if (index === undefined) return;
  for (const field of ['expireAfterSeconds', 'hidden', 'prepareUnique', 'unique']) {
    if (change.get(field) === false) index.delete(field);
    else if (change.has(field)) index.set(field, change.get(field));
  }
  if (change.get('unique')) index.delete('prepareUnique');
  if (change.get('forceNonUnique')) index.delete('unique');
}
