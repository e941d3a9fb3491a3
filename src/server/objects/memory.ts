/** Checks the memory that a document declares. */
import type { Problem } from '../../base/error.ts';
import { formatBytes } from '../../base/units.ts';
import type { StoredObject } from '../../engine/store.ts';
import { parseBytes } from '../../model/index.ts';
import { overrideSections } from '../../model/kinds/shards.ts';
import { MINIMUM_MEMORY, memoryText, STARTS_WITH } from '../../model/mongodb/minimumMemory.ts';
import { type Loose, mapAt, textAt } from '../../model/schema/paths.ts';

const ROUTER_FIELD = 'spec.mongos.resources.memory';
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

/**
 * Checks the declared memory. A stored value is not checked again, so that its object can still be changed. A recovery or
 * a clone repeats the sizes of an existing database, so its status only warns. The operator checks the limits of pods.
 */
export function memoryProblems(document: Loose, current: StoredObject | null): readonly Problem[] {
  const stored = memoryFields(current);
  const { dataSource, kubernetes } = mapAt(document, 'spec');
  const isExempt = kubernetes !== undefined || (current === null && dataSource !== undefined);
  return [...memoryFields(document)].flatMap(([path, text]) => {
    if (text === undefined || text === stored.get(path)) return [];
    const size = parseBytes(text);
    const product = path === ROUTER_FIELD ? 'mongos' : 'mongod';
    if (!size.ok || size.value >= (isExempt ? STARTS_WITH : MINIMUM_MEMORY[product])) return [];
    const minimum = memoryText(MINIMUM_MEMORY[product]);
    const message =
      size.value < STARTS_WITH
        ? `${text} means ${formatBytes(size.value)}, and the minimum is ${minimum}; use a size with a unit, such as 4Gi`
        : `${product} can stall with ${text}; use ${minimum} or more`;
    return { path, message };
  });
}
