/** Applies the field table to a spec, and lists its rows. */
import { isMap } from '../schema/paths.ts';
import type { Conversion } from './conversion.ts';
import type { Row } from './fieldRow.ts';
import { FIELD_TABLE } from './fieldTable.ts';
import type { Spec } from './read.ts';

/** Reports the fields that the target ignores or refuses, and returns the spec without them. */
export function applyFieldTable(spec: Spec, conversion: Conversion): Spec {
  const takesEffect = ({ effects, types }: Row, path: string, value: unknown): boolean => {
    const effect = effects?.[conversion.target];
    const isEmpty = Array.isArray(value) && value.length === 0;
    if (types !== undefined && spec.type !== undefined && !types.includes(spec.type))
      conversion.ignored(path, value, `applies only to type ${types.join(' or ')}`);
    else if (effect?.kind === 'ignored') conversion.ignored(path, value, effect.text);
    else if (effect?.kind === 'refused' && !isEmpty) conversion.problem(path, effect.text);
    else return true;
    return false;
  };
  const visit = (value: unknown, { fields }: Row, at: string): unknown => {
    if (fields === undefined) return value;
    if (Array.isArray(value)) return value.map((item, i) => visit(item, { fields }, `${at}[${i}]`));
    if (!isMap(value)) return value;
    const entries = Object.entries(value).flatMap(([key, item]) => {
      const row = (Object.hasOwn(fields, key) ? fields[key] : undefined) ?? {};
      const path = at === '' ? key : `${at}.${key}`;
      return takesEffect(row, path, item) ? [[key, visit(item, row, path)]] : [];
    });
    return Object.fromEntries(entries);
  };
  return visit(spec, { fields: FIELD_TABLE }, '') as Spec;
}

export interface ListedRow extends Required<Pick<Row, 'effects'>>, Pick<Row, 'types'> {
  /** Without `spec.` and list indexes. */
  readonly path: string;
  /** The path under which the fields of this section are listed, if they are shared with an earlier one. */
  readonly sameAs?: string;
}

/** The rows that have an effect of their own. Fields that several sections share are listed under the first. */
export function fieldRows(): readonly ListedRow[] {
  const listed = new Map<Row['fields'], string>();
  const list = (fields: Row['fields'], prefix: string, inherited: Row['types']): readonly ListedRow[] =>
    Object.entries(fields ?? {}).flatMap(([key, { effects, types = inherited, fields: below }]) => {
      const path = prefix + key;
      const sameAs = below && listed.get(below);
      if (sameAs === undefined) listed.set(below, path);
      return [
        ...(effects === undefined
          ? []
          : [{ path, effects, ...(types && { types }), ...(sameAs && { sameAs }) }]),
        ...(sameAs === undefined ? list(below, `${path}.`, effects === undefined ? types : undefined) : []),
      ];
    });
  return list(FIELD_TABLE, '', undefined);
}
