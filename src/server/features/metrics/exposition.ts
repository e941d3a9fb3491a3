/**
 * Writes Prometheus's text format in batches. prom-client keeps an object per series and renders a whole metric at
 * once, which would block the event loop on a large fleet.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';

const BATCH = 500;

export interface Labelled {
  /** The result of `labels`. */
  readonly labels: string;
}

/** A counter if the name ends in `_total`, otherwise a gauge. An unknown value has no series. */
export interface Family<Row> {
  readonly name: string;
  readonly help: string;
  readonly value: (row: Row) => number | boolean | null | undefined;
  readonly extraLabels?: (row: Row) => Readonly<Record<string, string>>;
}

const escaped = (char: string): string => (char === '\n' ? '\\n' : `\\${char}`);

export const labels = (values: Readonly<Record<string, string>>): string =>
  Object.entries(values)
    .map(([name, value]) => `${name}="${value.replace(/[\\"\n]/g, escaped)}"`)
    .join(',');

/** Lets the event loop run between batches. */
export async function* batches<T>(items: readonly T[]): AsyncGenerator<readonly T[]> {
  for (let start = 0; start < items.length; start += BATCH) {
    yield items.slice(start, start + BATCH);
    await nextTurn();
  }
}

export async function* render<Row extends Labelled>(
  families: readonly Family<Row>[],
  rows: readonly Row[],
): AsyncGenerator<string> {
  for (const { name, help, value, extraLabels } of families) {
    yield `# HELP ${name} ${help}\n# TYPE ${name} ${name.endsWith('_total') ? 'counter' : 'gauge'}\n`;
    for await (const batch of batches(rows)) {
      let text = '';
      for (const row of batch) {
        const number = Number(value(row) ?? Number.NaN);
        if (Number.isFinite(number))
          text += `${name}{${row.labels}${extraLabels ? `,${labels(extraLabels(row))}` : ''}} ${number}\n`;
      }
      if (text !== '') yield text;
    }
  }
}
