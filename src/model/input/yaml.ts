/** Reads YAML and JSON input into documents with source positions. */
import { isSeq, isMap as isYamlMap, LineCounter } from 'yaml';
import type { Problem } from '../../base/error.ts';
import { isMap } from '../schema/paths.ts';
import { decodeText } from './encoding.ts';
import { INPUT_LIMITS, OVER_LIMIT, structureProblem } from './limits.ts';
import { offsetOfPath, type Position } from './locate.ts';
import { parseSyntax, SourceError, syntaxErrors } from './syntax.ts';
import { ValueBuilder } from './values.ts';

/** One document of a file. */
export interface SourceDocument {
  readonly file: string;
  /** Index of the document in the file, from 0. */
  readonly index: number;
  readonly value: unknown;
  /** Position of a field: its value if that is a scalar, otherwise its key; for a missing field, its parent. */
  readonly locate: (path: string) => Position;
  /** Set if `value` was converted from the text. Maps its paths to those that `locate` takes. */
  readonly origin?: (path: string) => string;
  /** Warnings of that conversion. */
  readonly warnings?: readonly Problem[];
}

/** A problem with its position in a file. */
export interface SourceProblem extends Problem {
  readonly file: string;
  readonly position: Position;
}

/** The readable documents of a file, and the problems of the others. */
export interface ParsedFile {
  readonly documents: readonly SourceDocument[];
  readonly problems: readonly SourceProblem[];
}

/**
 * Parses YAML or JSON with any number of documents. Empty documents are skipped, and the items of a `kind: List`
 * become separate documents. Invalid input is returned as problems, never thrown.
 */
export const parseDocuments = (source: string | Uint8Array, file: string): ParsedFile =>
  parseValues(source, file, expandList);

/** Does the same for a file whose documents can be any value. */
export function parseValues(
  source: string | Uint8Array,
  file: string,
  expand: Expand = (resource) => [resource],
): ParsedFile {
  if (source.length > INPUT_LIMITS.fileBytes)
    return refused(file, { line: 1, column: 1 }, OVER_LIMIT.fileBytes);
  if (typeof source === 'string') return parseText(source, file, expand);
  const text = decodeText(source);
  return text.ok
    ? parseText(text.value, file, expand)
    : refused(file, text.error.position, text.error.message);
}

const refused = (file: string, position: Position, message: string): ParsedFile => ({
  documents: [],
  problems: [{ file, position, path: '', message }],
});

function parseText(text: string, file: string, expand: Expand): ParsedFile {
  const documents: SourceDocument[] = [];
  const problems: SourceProblem[] = [];
  const lines = new LineCounter();
  const positionAt = (offset: number): Position => {
    const { line, col } = lines.linePos(offset);
    return { line: Math.max(1, line), column: Math.max(1, col) };
  };
  const report = ({ offset, message }: SourceError): void => {
    problems.push({ file, position: positionAt(offset), path: '', message });
  };
  const attempt = <T>(step: () => readonly T[]): readonly T[] => {
    try {
      return step();
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      report(error);
      return [];
    }
  };
  const builder = new ValueBuilder();
  // YAML allows a lone CR as a line break, but the library does not recognise it.
  for (const tree of attempt(() => parseSyntax(text.replace(/\r(?!\n)/g, '\n'), lines))) {
    const errors = syntaxErrors(tree);
    errors.forEach(report);
    if (errors.length > 0) continue;
    for (const { value, node } of attempt(() => resourcesOf(tree.contents, builder).flatMap(expand))) {
      const locate = (path: string): Position => positionAt(offsetOfPath(node, path));
      documents.push({ file, index: documents.length, value, locate });
    }
  }
  return { documents, problems };
}

interface Resource {
  readonly value: unknown;
  readonly node: unknown;
}

type Expand = (resource: Resource) => readonly Resource[];

function resourcesOf(root: unknown, builder: ValueBuilder): readonly Resource[] {
  const value = builder.document(root);
  if (value === null) return [];
  const problem = structureProblem(value);
  if (problem !== undefined) throw new SourceError(offsetOfPath(root, problem.path), problem.message);
  return [{ value, node: root }];
}

function expandList({ value, node }: Resource): readonly Resource[] {
  if (!isMap(value))
    throw new SourceError(
      offsetOfPath(node, ''),
      'a document must be a map with apiVersion, kind, metadata and spec',
    );
  if (value['kind'] !== 'List' || !Array.isArray(value['items'])) return [{ value, node }];
  const items = isYamlMap(node) ? node.get('items', true) : undefined;
  return value['items'].flatMap((item, index) =>
    expandList({ value: item, node: isSeq(items) ? items.items[index] : node }),
  );
}
