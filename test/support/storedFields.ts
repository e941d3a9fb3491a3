import { REQUIRES } from './interfaces.ts';

export interface Schema {
  readonly $ref?: string;
  readonly $defs?: Readonly<Record<string, Schema>>;
  readonly oneOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly const?: unknown;
  readonly default?: unknown;
}

/** Each object in a spec, and the fields that it always has after validation, as lines for `breaks`. */
export function storedFields(
  { $defs = {} }: Schema,
  withoutTypes: readonly unknown[] = [],
): ReadonlySet<string> {
  const found = new Set<string>();
  const resolve = (schema: Schema): Schema => ({ ...$defs[schema.$ref?.split('/').at(-1) ?? ''], ...schema });
  const visit = (given: Schema, path: string): void => {
    const { oneOf = [], anyOf = [], items, properties = {}, required = [] } = resolve(given);
    if (withoutTypes.includes(resolve(properties['type'] ?? {}).const)) return;
    for (const variant of [...oneOf, ...anyOf]) visit(variant, path);
    if (items !== undefined) visit(items, `${path}[]`);
    for (const [name, field] of Object.entries(properties)) {
      found.add(path);
      if (required.includes(name) || 'default' in resolve(field)) found.add(`${path}${REQUIRES}${name}`);
      visit(field, `${path}.${name}`);
    }
  };
  for (const [kind, { properties }] of Object.entries($defs))
    if (properties?.['spec'] !== undefined) visit(properties['spec'], `${kind}.spec`);
  return found;
}
