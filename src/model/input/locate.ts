/** Maps field paths back to the YAML source. */
import { isScalar, isSeq, isMap as isYamlMap, type Node, type Pair } from 'yaml';

/** A position in a file. Lines and columns count from 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** The source offset of a field below a node, or of its nearest ancestor that is present. */
export const offsetOfPath = (node: unknown, path: string): number =>
  find(node, path)?.offset ?? offsetOf(node) ?? 0;

/** A source offset and the number of path characters matched to reach it. */
interface Found {
  readonly offset: number;
  readonly matched: number;
}

// Keys may contain dots (`net.tls.mode`), so try every key that is a prefix of the path and take the longest match.
function find(node: unknown, path: string): Found | undefined {
  if (path === '') return at(offsetOf(node), 0);
  if (isSeq(node)) {
    const match = /^\[(\d+)\]\.?/.exec(path);
    const item = match === null ? undefined : node.items[Number(match[1])];
    if (match === null || item === undefined) return undefined;
    const rest = path.slice(match[0].length);
    return extend(find(item, rest), at(offsetOf(item), 0), match[0].length);
  }
  if (!isYamlMap(node)) return undefined;
  const tried = (node.items as Pair<unknown, unknown>[]).flatMap((pair) => findInPair(pair, path) ?? []);
  return tried.reduce<Found | undefined>(
    (best, next) => (best !== undefined && best.matched >= next.matched ? best : next),
    undefined,
  );
}

function findInPair(pair: Pair<unknown, unknown>, path: string): Found | undefined {
  const key = isScalar(pair.key) ? String(pair.key.value) : undefined;
  if (key === undefined || !path.startsWith(key)) return undefined;
  const rest = path.slice(key.length);
  if (rest === '') {
    const single = isScalar(pair.value) && pair.value.value !== null;
    return at(offsetOf(single ? pair.value : pair.key), key.length);
  }
  if (!rest.startsWith('.') && !rest.startsWith('[')) return undefined;
  const below = rest.replace(/^\./, '');
  return extend(find(pair.value, below), at(offsetOf(pair.key), 0), path.length - below.length);
}

const at = (offset: number | undefined, matched: number): Found | undefined =>
  offset === undefined ? undefined : { offset, matched };

function extend(deeper: Found | undefined, here: Found | undefined, by: number): Found | undefined {
  const found = deeper ?? here;
  return found === undefined ? undefined : { offset: found.offset, matched: found.matched + by };
}

/** The source offset at which a node starts. */
export function offsetOf(node: unknown): number | undefined {
  return (node as Node | null | undefined)?.range?.[0];
}
