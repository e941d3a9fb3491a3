/** A row of the field table: what a field of a mongodb.com/v1 MongoDB does on each target. */

import type { MongoDBType } from '../kinds/mongodb.ts';
import type { Target } from './conversion.ts';

/** `text` describes an applied field. For the others it is the warning or the error. */
export interface Effect {
  readonly kind: 'applied' | 'ignored' | 'refused';
  readonly text: string;
}

export interface Row {
  /** Absent for a section that only groups its fields. */
  readonly effects?: Readonly<Record<Target, Effect>>;
  /** For other types the field is ignored. */
  readonly types?: readonly MongoDBType[];
  /** Rows of the fields below, or of those of each list entry. They count only where this field is applied. */
  readonly fields?: Readonly<Record<string, Row>>;
}

export const applied = (text: string): Effect => ({ kind: 'applied', text });
export const ignored = (text: string): Effect => ({ kind: 'ignored', text });
export const refused = (text: string): Effect => ({ kind: 'refused', text });
export const noEffect = (reason: string): Effect => ignored(`has no effect: ${reason}`);

export const row = (hosts: Effect, kubernetes = hosts, opsManager = kubernetes): Pick<Row, 'effects'> => ({
  effects: { hosts, kubernetes, opsManager },
});
export const everywhere = (text: string): Pick<Row, 'effects'> => row(applied(text));
