/** Describes the oplog entries that change users, roles, indexes and collections. A description has names, and no credentials or values. */
import { formatPosition } from '../../base/oplogPosition.ts';
import { publicNamespace } from '../../collections/collectionKind.ts';
import { CONVERT_TIME_SERIES, INTERNAL_COMMANDS, operationOf } from '../../collections/oplog/operation.ts';
import type { RawDocument } from '../../collections/rawDocument.ts';
import type { Change } from '../../protocol/oplogSearch.ts';

export const ACCESS_COLLECTIONS: ReadonlyMap<string, 'user' | 'role'> = new Map([
  ['admin.system.users', 'user'],
  ['admin.system.roles', 'role'],
]);
const MAX_DETAILS = 20;

/** An index build is listed when it commits, and a transaction has no effect besides its writes. */
const SILENT_COMMANDS: ReadonlySet<string> = new Set([
  ...INTERNAL_COMMANDS,
  CONVERT_TIME_SERIES,
  ...['startIndexBuild', 'abortIndexBuild', 'commitTransaction', 'abortTransaction'],
]);

const rolesIn = (document: RawDocument): readonly string[] =>
  document.documents('roles').map((role) => `${role.text('role')}@${role.text('db')}`);

/** An update has a diff, whose sections `u`, `i` and `d` name fields. The section `sNAME` changes a part of the field NAME. */
function changedFields(update: RawDocument): readonly string[] {
  const diff = update.document('diff');
  const sections = update.has('diff') ? ['u', 'i', 'd'].map((name) => diff.document(name)) : [update];
  const nested = diff.names.filter((name) => name.startsWith('s')).map((name) => name.slice(1));
  const fields = [...sections.flatMap(({ names }) => names), ...nested];
  return [
    ...fields.map((name) => (name === 'credentials' ? 'password' : name)),
    ...sections.flatMap(rolesIn),
  ];
}

function accessChange(entry: RawDocument, op: string): Omit<Change, 'position' | 'kind'> {
  const body = entry.document('o');
  const name = (op === 'u' ? entry.document('o2') : body).text('_id');
  if (op === 'u') return { action: 'changed', name, details: changedFields(body) };
  return { action: op === 'i' ? 'created' : 'dropped', name, details: rolesIn(body) };
}

function commandChange(entry: RawDocument): Omit<Change, 'position'> | null {
  const { command, db, collection } = operationOf(entry);
  const [body, name] = [entry.document('o'), publicNamespace(`${db}.${collection}`)];
  const change = (kind: Change['kind'], action: Change['action'], ...details: string[]) => ({
    kind,
    action,
    name: kind === 'database' ? db : name,
    details,
  });
  switch (command) {
    case 'create':
      return change('collection', 'created');
    case 'drop':
      return change('collection', 'dropped');
    case 'collMod':
      return body.has('index')
        ? change('index', 'changed', body.document('index').text('name'))
        : change('collection', 'changed', ...body.names.slice(1));
    case 'renameCollection':
      return { ...change('collection', 'renamed', body.text('to')), name: body.text(command) };
    case 'dropDatabase':
      return change('database', 'dropped');
    case 'createIndexes':
      return change('index', 'created', body.text('name') || body.document('spec').text('name'));
    case 'commitIndexBuild':
      return change('index', 'created', ...body.documents('indexes').map((index) => index.text('name')));
    case 'dropIndexes':
      return change('index', 'dropped', body.text('index'));
    default:
      return SILENT_COMMANDS.has(command) ? null : change('database', 'unknown', command);
  }
}

/** `entry` is a command, or a write to one of the `ACCESS_COLLECTIONS`. */
export function changeOf(entry: RawDocument, ts: bigint): Change | null {
  const kind = ACCESS_COLLECTIONS.get(entry.text('ns'));
  const change = kind ? { kind, ...accessChange(entry, entry.text('op')) } : commandChange(entry);
  return change && { ...change, position: formatPosition(ts), details: change.details.slice(0, MAX_DETAILS) };
}
