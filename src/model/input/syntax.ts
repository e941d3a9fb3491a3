/** Runs the YAML parser one token at a time, so that it stops as soon as the input exceeds a limit. */
import { Composer, CST, type Document, type ErrorCode, Lexer, type LineCounter, Parser } from 'yaml';
import { INPUT_LIMITS, OVER_LIMIT } from './limits.ts';

/** An error at an offset of the source text. The message never quotes the source, which may hold secrets. */
export class SourceError extends Error {
  readonly offset: number;

  constructor(offset: number, message: string) {
    super(message);
    this.offset = offset;
  }
}

/** Later errors are almost always caused by earlier ones. */
const MAX_SYNTAX_ERRORS = 20;

/** The syntax trees of all documents. Throws SourceError if the whole input is refused. */
export function parseSyntax(text: string, lines: LineCounter): readonly Document.Parsed[] {
  lines.addNewLine(0);
  if (text.split(/^---\s/m, INPUT_LIMITS.documents + 2).length > INPUT_LIMITS.documents + 1)
    throw new SourceError(0, OVER_LIMIT.documents);
  // The library's duplicate key check is quadratic; ValueBuilder checks instead.
  const composer = new Composer({ uniqueKeys: false, strict: true, version: '1.2', logLevel: 'error' });
  const documents: Document.Parsed[] = [];
  for (const document of composer.compose(tokens(text, lines), true, text.length)) {
    if (documents.push(document) > INPUT_LIMITS.documents)
      throw new SourceError(document.range[0], OVER_LIMIT.documents);
  }
  return documents;
}

function* tokens(text: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  let plainScalar = false;
  let errors = 0;
  for (const lexeme of new Lexer().lex(text)) {
    if (plainScalar) checkPastedText(lexeme, parser.offset);
    plainScalar = lexeme === CST.SCALAR && parser.stack.at(-1)?.type !== 'block-scalar';
    for (const token of parser.next(lexeme)) {
      yield token;
      if (token.type === 'error' && ++errors > MAX_SYNTAX_ERRORS) return yield* parser.end();
    }
    checkLimits(parser);
  }
  yield* parser.end();
}

/** An early check with slack for unfinished nodes; structureProblem applies the exact limits afterwards. */
function checkLimits({ stack, offset }: Parser): void {
  if (stack.length > INPUT_LIMITS.depth + 2) throw new SourceError(offset, OVER_LIMIT.depth);
  const open = stack.at(-1);
  if (!CST.isCollection(open)) return;
  const isMap = open.type === 'block-map' || (open.type === 'flow-collection' && open.start.source === '{');
  const limit = isMap ? 'mapKeys' : 'listItems';
  if (open.items.length > INPUT_LIMITS[limit] + 2) throw new SourceError(open.offset, OVER_LIMIT[limit]);
}

/** Names the cause of two common copy-and-paste mistakes in an unquoted scalar. */
function checkPastedText(scalar: string, offset: number): void {
  if (scalar.startsWith('```'))
    throw new SourceError(offset, 'found a Markdown code fence; remove the lines that start with ```');
  checkSpaces(scalar, offset);
}

const UNICODE_SPACE = /[\u00a0\u2000-\u200b\u202f\u2060\u3000]/;

/**
 * Text copied from web pages has no-break spaces, which YAML reads as part of a key or value. They are refused where
 * they look like syntax: as indentation, after `key:` or `-`, and at the end. Between words they are text.
 */
function checkSpaces(scalar: string, offset: number): void {
  if (!UNICODE_SPACE.test(scalar)) return;
  for (const { 0: line, index } of scalar.matchAll(/[^ \t\r\n].*/g)) {
    const first = line.search(UNICODE_SPACE);
    if (first < 0) continue;
    const at = /^(-|\S*:)?$/.test(line.slice(0, first)) ? first : line.length - 1;
    if (!UNICODE_SPACE.test(line.charAt(at))) continue;
    const code = line.charCodeAt(at).toString(16).toUpperCase().padStart(4, '0');
    throw new SourceError(
      offset + index + at,
      `found a no-break or other Unicode space (U+${code}); replace it with a regular space, or quote the value to keep it`,
    );
  }
}

/** For tags, such as `!vault` or `!!binary`, that have no JSON equivalent. */
export const UNSUPPORTED_TAG = 'unsupported tag; remove it, or quote a value that starts with "!"';

const MESSAGES: Readonly<Partial<Record<ErrorCode, string>>> = {
  TAB_AS_INDENT: 'tabs are not allowed as indentation; use spaces',
  BAD_INDENT: 'the indentation does not match the lines above',
  MISSING_CHAR: 'a colon, comma, closing quote or closing bracket is missing',
  MULTILINE_IMPLICIT_KEY: 'a key must be on one line; check the indentation and look for a missing colon',
  BLOCK_AS_IMPLICIT_KEY:
    'a map cannot start here; check the indentation, or quote a value that contains ": "',
  BAD_SCALAR_START: 'a value that starts with this character must be quoted',
  TAG_RESOLVE_FAILED: UNSUPPORTED_TAG,
};

/** The syntax errors of a document. The library's messages quote the source, so they are not used. */
export function syntaxErrors({ errors, warnings }: Document.Parsed): readonly SourceError[] {
  const tags = warnings.filter(({ code }) => code === 'TAG_RESOLVE_FAILED');
  return [...errors, ...tags].slice(0, MAX_SYNTAX_ERRORS).map(({ code, pos }) => {
    if (code === 'KEY_OVER_1024_CHARS') return new SourceError(pos[0], OVER_LIMIT.pathLength);
    return new SourceError(
      pos[0],
      `not valid YAML: ${MESSAGES[code] ?? code.toLowerCase().replaceAll('_', ' ')}`,
    );
  });
}
