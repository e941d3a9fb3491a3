/** The document being edited. Its YAML text is the only state; the form reads and rewrites that text. */

import { isCollection, parseDocument } from 'yaml';
import type { Plan } from '../../api/preview.ts';
import { equalValues } from '../../base/equal.ts';
import { isMap, type Loose, mapAt } from '../../model/schema/paths.ts';

/** The server's plan lists only changes of the spec. */
export const metadataChanges = (before: unknown, after: unknown): Plan['changes'] =>
  ['labels', 'annotations'].flatMap((field) => {
    const [from, to] = [mapAt(before, 'metadata', field), mapAt(after, 'metadata', field)];
    return Object.keys({ ...from, ...to })
      .filter((key) => from[key] !== to[key])
      .map((key) => ({ path: `metadata.${field}.${key}`, from: from[key] ?? null, to: to[key] ?? null }));
  });

/** Sets fields by dotted path and keeps comments. Undefined removes a field. */
export function withFields(text: string, fields: Loose): string {
  const document = parseDocument(text);
  for (const [field, value] of Object.entries(fields)) {
    const path = field.split('.');
    if (value === undefined) {
      if (document.hasIn(path)) document.deleteIn(path);
      continue;
    }
    for (let depth = 1; depth < path.length; depth++)
      if (!isCollection(document.getIn(path.slice(0, depth))))
        document.setIn(path.slice(0, depth), document.createNode({}));
    document.setIn(path, typeof value === 'object' ? document.createNode(value) : value);
  }
  return document.toString();
}

/** A three-way merge. Where both sides changed a value or a list, `mine` wins, and the new plan shows it. */
export function rebase(base: unknown, mine: unknown, theirs: unknown): unknown {
  if (equalValues(base, mine)) return theirs;
  if (!isMap(mine) || !isMap(theirs)) return mine;
  const before = isMap(base) ? base : {};
  return Object.fromEntries(
    Object.keys({ ...theirs, ...mine })
      .map((key) => [key, rebase(before[key], mine[key], theirs[key])])
      .filter(([, value]) => value !== undefined),
  );
}
