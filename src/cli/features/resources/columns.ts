import type { ApiObject } from '../../../api/objects.ts';
import type { Millis } from '../../../base/units.ts';
import type { BelayObject } from '../../../model/index.ts';
import { age } from '../../core/output.ts';

/** A column of `belay get`. */
export interface Column<Item = ApiObject> {
  readonly title: string;
  /** Shown only with `-o wide`. */
  readonly wide: boolean;
  value(object: Item, now: Millis): string;
}

export type ColumnsByKind = { readonly [Kind in BelayObject['kind']]?: readonly Column<ApiObject<Kind>>[] };

type Read<Item> = (object: Item, now: Millis) => string | number | boolean | undefined;

/** An absent or empty value is shown as `–`. */
export const column = <Item>(title: string, read: Read<Item>, wide = false): Column<Item> => ({
  title,
  wide,
  value: (object, now) => String(read(object, now) ?? '') || '–',
});
export const wide = <Item>(title: string, read: Read<Item>): Column<Item> => column(title, read, true);

export const NAME: Column = column('NAME', ({ metadata }) => metadata.name);
export const AGE: Column = column('AGE', ({ metadata }, now) => age(metadata.creationTimestamp, now));
