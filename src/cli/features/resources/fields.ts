/** The labelled lines of `belay describe`. */
import { inLine } from '../../core/output.ts';

/** A field without a value is not shown. */
export type Field = readonly [label: string, value: string | false | null | undefined];

export const fieldLine = (label: string, value: string): string => `${label.padEnd(12)} ${inLine(value)}`;

export const fieldLines = (fields: readonly Field[]): readonly string[] =>
  fields.flatMap(([label, value]) => (value ? fieldLine(label, value) : []));

/** One field for each value. */
export const repeated = (label: string, values: readonly string[] = []): readonly Field[] =>
  values.map((value) => [label, value]);
