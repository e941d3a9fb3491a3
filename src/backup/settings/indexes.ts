/** Compares the definitions of indexes. */
import { canonical, type Fields, type RawDocument } from '../rawDocument.ts';

const ID_KEY = canonical(new Map([['_id', 1]]));

export const indexesByName = (specs: readonly RawDocument[]): Map<string, Fields> =>
  new Map(
    specs
      .map((spec) => [spec.text('name'), spec.fields()] as const)
      .filter(([, spec]) => canonical(spec.get('key')) !== ID_KEY),
  );

/** These do not affect what an index contains or enforces. */
const IGNORED = ['v', 'ns', 'background', 'originalSpec'];

/** Equal for indexes that differ only in the `ignored` options. */
export const indexDefinition = (spec: Fields | undefined, ignored: readonly string[] = []): string =>
  [...(spec ?? [])]
    .filter(([field, value]) => value !== false && !IGNORED.includes(field) && !ignored.includes(field))
    .map(canonical)
    .sort()
    .join();
