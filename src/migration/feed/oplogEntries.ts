/** Finds the documents and collections that an oplog entry changes. Updates are not interpreted, because the documents are fetched again. */

import { idOf } from '../../collections/oplog/documentId.ts';
import {
  CONVERT_TIME_SERIES,
  INDEX_COMMANDS,
  INTERNAL_COMMANDS,
  operationOf,
  operationsOf,
} from '../../collections/oplog/operation.ts';
import type { RawDocument } from '../../collections/rawDocument.ts';
import type { Changes, WriteKind } from './changes.ts';

const WRITES: Readonly<Record<string, WriteKind>> = { i: 'insert', u: 'update', d: 'delete' };
const WITHOUT_CHANGES = ['commitTransaction', 'abortTransaction', ...INTERNAL_COMMANDS];

function addCommand(changes: Changes, entry: RawDocument): void {
  const { command, db, collection } = operationOf(entry);
  const body = entry.document('o');
  if (WITHOUT_CHANGES.includes(command)) return;
  if (command === 'renameCollection') for (const field of [command, 'to']) changes.replace(body.text(field));
  else if (command === 'collMod' || INDEX_COMMANDS.has(command)) changes.alter(`${db}.${collection}`);
  else if (['create', 'drop', CONVERT_TIME_SERIES].includes(command)) changes.replace(`${db}.${collection}`);
  // This is `dropDatabase`, or a command of a later release, which may have changed anything.
  else changes.replaceDatabase(db);
}

export function addEntry(changes: Changes, entry: RawDocument): void {
  const session = entry.has('lsid') ? entry.document('lsid') : null;
  for (const operation of operationsOf(entry)) {
    const op = operation.text('op');
    const kind = WRITES[op];
    if (op === 'c') addCommand(changes, operation);
    else if (kind !== undefined) changes.write(operation.text('ns'), kind, idOf(operation), session);
    else if (op !== 'n') changes.replace(operation.text('ns'));
  }
}
