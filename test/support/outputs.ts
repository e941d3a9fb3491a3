/** What scripts and dashboards read from a running installation, for comparison across an upgrade. */
import { scrape } from './interfaces.ts';
import type { Stack } from './stack.ts';

/** Fields that a healthy database has only some of the time. */
const TRANSIENT = /\.(lagMillis|now|usedBytes|syncSource)\b/;

function fieldsOf(value: unknown, at: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${at}[]`));
  if (typeof value !== 'object') return [`${at}: ${typeof value}`];
  return Object.entries(value ?? {}).flatMap(([key, field]) => fieldsOf(field, `${at}.${key}`));
}

/** The JSON fields that the stack's current `belay` prints for these commands. */
export async function printedFields(stack: Stack, commands: readonly string[]): Promise<ReadonlySet<string>> {
  const lines: string[] = [];
  for (const command of commands)
    lines.push(...fieldsOf(JSON.parse(await stack.run(...command.split(' '), '-o', 'json')), command));
  return new Set(lines.filter((line) => !TRANSIENT.test(line)));
}

/** Metrics with their label names. Counters of the engine and the process are left out: a new process has no samples yet. */
export async function metricLabels(stack: Stack): Promise<ReadonlySet<string>> {
  const samples = (await scrape(stack)).matchAll(/^(belay_(?!engine|nodejs)\w+)\{(.*)\}/gm);
  return new Set(
    [...samples].flatMap(([, name, labels = '']) =>
      (labels.match(/\w+(?==")/g) ?? []).map((label) => `${name} ${label}`),
    ),
  );
}
