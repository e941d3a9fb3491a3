/** Checks the memory that a document declares. */
import type { Problem } from '../../base/error.ts';
import { formatBytes, MIB } from '../../base/units.ts';
import type { StoredObject } from '../../engine/store.ts';
import { parseBytes } from '../../model/index.ts';
import { overrideSections } from '../../model/kinds/shards.ts';
import { type Loose, mapAt, textAt } from '../../model/schema/paths.ts';

/** No server starts with less. */
const MINIMUM = 64 * MIB;
const SECTIONS = [
  'spec.resources',
  'spec.shard.resources',
  'spec.configSrv.resources',
  'spec.mongos.resources',
  'spec.backup.drill',
  'spec',
];

const memoryFields = (document: unknown): ReadonlyMap<string, string | undefined> =>
  new Map([
    ...SECTIONS.map((path) => [`${path}.memory`, textAt(document, ...path.split('.'), 'memory')] as const),
    ...overrideSections(mapAt(document, 'spec')).map(
      ({ path, value }) => [`${path}.resources.memory`, textAt(value, 'resources', 'memory')] as const,
    ),
  ]);

/** A stored value is not checked again, so that its object can still be changed. */
export function memoryProblems(document: Loose, current: StoredObject | null): readonly Problem[] {
  const stored = memoryFields(current);
  return [...memoryFields(document)].flatMap(([path, text]) => {
    if (text === undefined || text === stored.get(path)) return [];
    const size = parseBytes(text);
    if (!size.ok || size.value >= MINIMUM) return [];
    const number = Number.parseFloat(text) || 4;
    const example = `${number}${number < 512 ? 'Gi' : 'Mi'}`;
    return {
      path,
      message: `${text} means ${formatBytes(size.value)}, and the minimum is 64Mi; use a size such as ${example}`,
    };
  });
}
