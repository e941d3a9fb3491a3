import type { Io } from './io.ts';

/** Results go to `out`, progress and warnings to `err`. Both append a newline and escape control characters. */
export interface Terminal extends Pick<Io, 'outIsTty' | 'errIsTty' | 'columns' | 'rows'> {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  /** For text with colours or cursor movements. The caller escapes any user input in it. */
  readonly outRaw: (text: string) => void;
  readonly errRaw: (text: string) => void;
  readonly color: boolean;
}

/** Honours `--no-color` and NO_COLOR. */
export function terminalOf(io: Io, noColor: boolean): Terminal {
  const { outIsTty, errIsTty, columns, rows, env } = io;
  const unwanted = noColor || (env['NO_COLOR'] ?? '') !== '' || env['TERM'] === 'dumb';
  return {
    out: (text) => io.out(`${inBlock(text)}\n`),
    err: (text) => io.err(`${inBlock(text)}\n`),
    outRaw: (text) => io.out(`${text}\n`),
    errRaw: (text) => io.err(`${text}\n`),
    outIsTty,
    errIsTty,
    columns,
    rows,
    color: outIsTty && !unwanted,
  };
}

const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/**
 * DEL and the C1 controls become `\uXXXX`. JSON and quoted YAML leave them unescaped, and keep their meaning this
 * way.
 */
function escaped(control: string): string {
  const code = control.charCodeAt(0);
  const hex = (width: number): string => code.toString(16).padStart(width, '0');
  return SHORT[control] ?? (code < 0x7f ? `\\x${hex(2)}` : `\\u${hex(4)}`);
}

/** Escapes control characters, so that user input cannot break a line, colour it or move the cursor. */
export const inLine = (text: string): string => text.replace(/\p{Cc}/gu, escaped);
/** Like `inLine`, but keeps newlines and tabs. */
export const inBlock = (text: string): string => text.replace(/[^\P{Cc}\n\t]/gu, escaped);

/** A heading with indented lines as one text, or nothing without lines. */
export const section = (heading: string, lines: readonly string[] = []): readonly string[] =>
  lines.length === 0 ? [] : [[heading, ...lines.map((line) => `  ${inLine(line)}`)].join('\n')];

/** Column widths, shared by the tables of a watch. */
export type Widths = number[];

/** A table with two spaces between columns and no borders. Cells are escaped, padded and then passed to `paint`. */
export function table(
  headings: readonly string[] | null,
  rows: readonly (readonly string[])[],
  options: { readonly widths?: Widths; readonly paint?: (cell: string) => string } = {},
): string {
  const { widths = [], paint = (cell: string) => cell } = options;
  const all = (headings === null ? rows : [headings, ...rows]).map((row) => row.map(inLine));
  for (const row of all)
    row.forEach((cell, at) => {
      widths[at] = Math.max(widths[at] ?? 0, cell.length);
    });
  const line = (row: readonly string[], paintCell: (cell: string) => string): string =>
    row
      .map((cell, at) => (at === row.length - 1 ? paintCell(cell) : paintCell(cell.padEnd(widths[at] ?? 0))))
      .join('  ')
      .trimEnd();
  return all.map((row, index) => line(row, headings !== null && index === 0 ? (c) => c : paint)).join('\n');
}

type Color = 'red' | 'yellow' | 'magenta' | 'cyan' | 'green';

/** The states of all kinds, and the labels of a database. */
const COLORS: ReadonlyMap<string, Color> = new Map(
  Object.entries({
    red: ['Down', 'Failed', 'Missing'],
    yellow: ['Degraded', 'Unknown', 'Cancelled'],
    magenta: ['Blocked'],
    cyan: ['Pending', 'Reconciling', 'Migrating', 'Interrupted', 'Deleting', 'Waiting', 'Running'],
    green: ['Ready', 'True', 'Succeeded'],
  }).flatMap(([color, words]) => words.map((word) => [word, color as Color] as const)),
);

/** Colours a cell that is a state, and the count of warnings after it. */
export async function painter(terminal: Terminal): Promise<(cell: string) => string> {
  if (!terminal.color) return (cell) => cell;
  const { default: picocolors } = await import('picocolors');
  const colors = picocolors.createColors(true);
  return (cell) => {
    const [, word = '', count, padding] = /^(\w+)( \(.*\))?( *)$/.exec(cell) ?? [];
    const color = COLORS.get(word);
    if (color === undefined) return cell;
    return count === undefined ? colors[color](cell) : colors[color](word) + colors.yellow(count) + padding;
  };
}

export async function asText(value: unknown, format: 'json' | 'yaml'): Promise<string> {
  if (format === 'json') return JSON.stringify(value, null, 2);
  const { stringify } = await import('yaml');
  return stringify(value, { lineWidth: 0 }).trimEnd();
}

export const asYamlStream = async (documents: readonly unknown[]): Promise<string> =>
  (await Promise.all(documents.map((document) => asText(document, 'yaml')))).join('\n---\n');

/** How long ago, in one unit: `12 s`, `4 h`, `80 d`. */
export function age(iso: string | undefined, now: number): string {
  const at = iso === undefined ? Number.NaN : Date.parse(iso);
  if (Number.isNaN(at)) return '–';
  const seconds = Math.max(0, Math.floor((now - at) / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86_400)} d`;
}
