import type { ApiObject } from '../../../api/objects.ts';
import type { Millis } from '../../../base/units.ts';
import type { BelayObject } from '../../../model/index.ts';

/** A column of `belay get`. */
export interface Column<Item = ApiObject> {
  readonly title: string;
  /** Shown only with `-o wide`. */
  readonly wide?: boolean;
  value(object: Item, now: Millis): string;
}

export type ColumnsByKind = { readonly [Kind in BelayObject['kind']]?: readonly Column<ApiObject<Kind>>[] };
