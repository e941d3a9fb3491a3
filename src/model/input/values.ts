/**
 * Builds JSON values from YAML syntax trees. The library's toJS() limits the number of aliases instead of their
 * expanded size, accepts cycles, and reports errors without a position.
 */
import { type Alias, isAlias, isNode, isScalar, isSeq, type Scalar, type YAMLMap } from 'yaml';
import { isMap, type Loose } from '../schema/paths.ts';
import { INPUT_LIMITS, OVER_LIMIT } from './limits.ts';
import { offsetOf } from './locate.ts';
import { SourceError, UNSUPPORTED_TAG } from './syntax.ts';

interface Size {
  values: number;
  text: number;
}

interface Anchor {
  /** Absent while the anchored node is still being built. */
  built?: Size & { readonly value: unknown };
}

const errorAt = (node: unknown, message: string): SourceError =>
  new SourceError(offsetOf(node) ?? 0, message);

/** Use one builder per file: the alias limits cover all its documents together. */
export class ValueBuilder {
  readonly #anchors = new Map<string, Anchor>();
  readonly #total: Size = { values: 0, text: 0 };
  readonly #aliased: Size = { values: 0, text: 0 };

  /** The value of one document, with aliases and merge keys resolved. Throws SourceError. */
  document(root: unknown): unknown {
    this.#anchors.clear();
    return this.#build(root);
  }

  #build(node: unknown): unknown {
    if (!isNode(node)) return null;
    if (isAlias(node)) return this.#alias(node);
    if (/:(binary|set|omap|pairs)$/.test(node.tag ?? '')) throw errorAt(node, UNSUPPORTED_TAG);
    const anchor: Anchor = {};
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, anchor);
    const { values, text } = this.#total;
    this.#total.values++;
    let value: unknown;
    if (isScalar(node)) value = this.#scalar(node);
    else if (isSeq(node)) value = node.items.map((item) => this.#build(item));
    else value = this.#map(node);
    anchor.built = { value, values: this.#total.values - values, text: this.#total.text - text };
    return value;
  }

  #scalar({ value, source = '' }: Scalar): unknown {
    this.#total.text += source.length;
    // A %YAML 1.1 directive makes the library resolve timestamps and merge keys to other types.
    return value !== null && (typeof value === 'object' || typeof value === 'symbol') ? source : value;
  }

  #alias(node: Alias): unknown {
    const anchor = this.#anchors.get(node.source);
    if (anchor === undefined)
      throw errorAt(
        node,
        'unknown anchor; define it earlier in the same document, or quote a value that starts with "*"',
      );
    if (anchor.built === undefined)
      throw errorAt(node, 'this alias is circular: it is inside its own anchor');
    for (const size of [this.#total, this.#aliased]) {
      size.values += anchor.built.values;
      size.text += anchor.built.text;
    }
    if (this.#aliased.values > INPUT_LIMITS.aliasValues) throw errorAt(node, OVER_LIMIT.aliasValues);
    if (this.#aliased.text > INPUT_LIMITS.aliasText) throw errorAt(node, OVER_LIMIT.aliasText);
    return anchor.built.value;
  }

  #map(node: YAMLMap): Loose {
    const map: Record<string, unknown> = {};
    let merged: readonly Loose[] | undefined;
    for (const pair of node.items) {
      const key = this.#key(pair.key);
      const isMerge = key === '<<' && isScalar(pair.key) && pair.key.type === 'PLAIN';
      if (isMerge && merged !== undefined)
        throw errorAt(pair.key, 'duplicate merge key; merge several maps with <<: [*first, *second]');
      if (Object.hasOwn(map, key)) throw errorAt(pair.key, 'duplicate key; keep only one');
      const value = this.#build(pair.value);
      if (isMerge) merged = mergeSources(pair.key, value);
      else map[key] = value;
    }
    // Explicit keys override merged ones, and earlier sources override later ones.
    for (const [key, value] of (merged ?? []).flatMap((source) => Object.entries(source)))
      if (!Object.hasOwn(map, key)) map[key] = value;
    return map;
  }

  #key(node: unknown): string {
    const key = this.#build(node) ?? '';
    if (typeof key === 'object')
      throw errorAt(node, 'a key cannot be a map or a list; if this is a {{ template }}, render it first');
    if (key === '__proto__') throw errorAt(node, 'the key __proto__ is not allowed');
    return String(key);
  }
}

function mergeSources(key: unknown, value: unknown): readonly Loose[] {
  const sources: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (sources.every(isMap)) return sources;
  throw errorAt(key, 'a merge key (<<) takes a map or a list of maps');
}
