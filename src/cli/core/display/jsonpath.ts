/** `-o jsonpath=TEMPLATE`, in kubectl's syntax: text with `{.path}`, `{"literal"}` and `{range .path}…{end}`. */
import { JSONPath } from 'jsonpath-plus';
import { type BelayError, usage } from '../../../base/error.ts';
import type { Context } from '../context.ts';
import { inBlock } from '../output.ts';

type Part =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'path'; readonly path: Path }
  | { readonly kind: 'range'; readonly path: Path; readonly body: readonly Part[] };

interface Path {
  /** The path begins with `$`, and not at the current item of a range. */
  readonly fromRoot: boolean;
  /** In the library's notation. */
  readonly segments: readonly string[];
}

const invalid = (problem: string): BelayError =>
  usage(
    `invalid jsonpath template: ${problem}`,
    `for example: -o jsonpath='{.status.phase}'   or   -o jsonpath='{range .items[*]}{.metadata.name}{"\\n"}{end}'`,
  );

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'[^']*'`;
const TOKEN = new RegExp(String.raw`\{((?:${QUOTED}|[^{}"'])*)\}|[^{]+|\{`, 'gs');
const SEGMENT = new RegExp(
  String.raw`(\.\.)(?=[^.])|\.?\[((?:${QUOTED}|\[[^\]]*\]|[^[\]"'])+)\]|\.?((?:\\.|[^.[\]\s\\])+)|\.$`,
  'y',
);

/** Returns the function that fills the template. Throws `Usage` for an invalid one. A missing field prints nothing. */
export function compileJsonpath(template: string): (value: unknown) => string {
  if (!template.includes('{')) throw invalid('it has no {…} expression');
  const open: Part[][] = [[]];
  for (const [token, inner] of template.matchAll(TOKEN)) {
    const parts = open.at(-1) as Part[];
    const expression = inner?.trim();
    if (token === '{') throw invalid('a { is not closed');
    if (expression === undefined) parts.push({ kind: 'text', text: token });
    else if (/^["']/.test(expression)) parts.push({ kind: 'text', text: unquote(expression) });
    else if (expression === 'end') {
      if (open.pop() === undefined || open.length === 0) throw invalid('{end} has no {range}');
    } else if (/^range\s/.test(expression)) {
      const body: Part[] = [];
      parts.push({ kind: 'range', path: parsePath(expression.slice('range'.length).trim()), body });
      open.push(body);
    } else parts.push({ kind: 'path', path: parsePath(expression) });
  }
  if (open.length > 1) throw invalid('{range} has no {end}');
  return (value) => fill(open[0] ?? [], value, value);
}

function unquote(literal: string): string {
  try {
    return JSON.parse(literal.startsWith("'") ? `"${literal.slice(1, -1).replaceAll('"', '\\"')}"` : literal);
  } catch {
    throw invalid(`${literal} is not a string`);
  }
}

function parsePath(expression: string): Path {
  const text = expression.replace(/^[$@]/, '');
  const segments: string[] = [];
  for (let at = 0; at < text.length; at = SEGMENT.lastIndex) {
    SEGMENT.lastIndex = at;
    const match = SEGMENT.exec(text);
    if (match === null) throw invalid(`cannot read ${text.slice(at)} in {${expression}}`);
    const [, descent, subscript, name] = match;
    if (descent !== undefined) segments.push('..');
    if (subscript !== undefined) segments.push(`[${subscriptOf(subscript.trim())}]`);
    if (name !== undefined) segments.push(`[${name === '*' ? name : field(name.replace(/\\(.)/g, '$1'))}]`);
  }
  return { fromRoot: expression.startsWith('$'), segments };
}

const quoted = (name: string): string => `'${name.replace(/['\\]/g, '\\$&')}'`;

/** The library takes a name literally after a backtick, in a union, or if the name has a comma or an escape. */
const field = (name: string): string => quoted(/[,'\\]/.test(name) ? name : `\`${name}`);

function subscriptOf(text: string): string {
  if (/^\?\(.*\)$/s.test(text) || /^(\*|\d+(,\d+)*|-?\d*:-?\d*(:[1-9]\d*)?)$/.test(text)) return text;
  if (/^-\d+$/.test(text)) return `${text}:${Number(text) + 1 || ''}`;
  const names = text.match(new RegExp(QUOTED, 'g'))?.map((name) => name.slice(1, -1).replaceAll('\\.', '.'));
  if (names?.[0] === undefined)
    throw invalid(`[${text}] is not an index, a slice, a filter or a quoted name`);
  return names.length === 1 ? field(names[0]) : names.map(quoted).join(',');
}

function select({ fromRoot, segments }: Path, current: unknown, root: unknown): readonly unknown[] {
  const json = fromRoot ? root : current;
  if (segments.length === 0) return [json];
  if (json === null || typeof json !== 'object') return [];
  try {
    // A filter on a field that an item lacks does not match it.
    const path = `$${segments.join('')}`;
    return JSONPath({ path, json, wrap: true, eval: 'safe', ignoreEvalErrors: true }) as unknown[];
  } catch (failure) {
    throw invalid((failure as Error).message);
  }
}

function fill(parts: readonly Part[], current: unknown, root: unknown): string {
  return parts
    .map((part) => {
      if (part.kind === 'text') return part.text;
      const found = select(part.path, current, root);
      if (part.kind === 'path')
        return found.map((one) => (typeof one === 'string' ? one : JSON.stringify(one))).join(' ');
      const [only] = found;
      const items = found.length === 1 && Array.isArray(only) ? only : found;
      return items.map((item) => fill(part.body, item, root)).join('');
    })
    .join('');
}

/** Applies the template to every JSON value that a command prints. As in kubectl, scripts get no final newline. */
export function withJsonpath(context: Context, template: string): Context {
  const render = compileJsonpath(template);
  const { terminal, io } = context;
  const out = (json: string): void => {
    const text = inBlock(render(JSON.parse(json)));
    io.out(terminal.outIsTty && !text.endsWith('\n') ? `${text}\n` : text);
  };
  const orPlain = (plain: typeof out) => (text: string) => (/^(\{|\[)/.test(text) ? out(text) : plain(text));
  return {
    ...context,
    output: 'json',
    terminal: { ...terminal, out: orPlain(terminal.out), outRaw: orPlain(terminal.outRaw) },
  };
}
