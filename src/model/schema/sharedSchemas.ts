/** Moves repeated subschemas into named definitions. zod's `reused` option yields only numbered names. */
type Schema = Readonly<Record<string, unknown>>;
type Visitor = (schema: Schema, path: readonly string[]) => Schema;

/** Shorter JSON is easier to read in place. */
const MIN_LENGTH = 120;

/** Returns the roots followed by the shared definitions, which are referenced as `prefix` + name. */
export function shareSchemas(
  roots: Readonly<Record<string, Schema>>,
  prefix: string,
): Record<string, Schema> {
  const uses = new Map<string, number>();
  const count: Visitor = (schema, path) => {
    const key = JSON.stringify(split(schema).shape);
    uses.set(key, (uses.get(key) ?? 0) + 1);
    return uses.get(key) === 1 ? mapChildren(schema, path, count) : schema;
  };
  for (const [name, root] of Object.entries(roots)) mapChildren(root, [name], count);

  const definitions = { ...roots };
  const names = new Map<string, string>();
  const share: Visitor = (schema, path) => {
    const { shape, annotations } = split(schema);
    const key = JSON.stringify(shape);
    if (uses.get(key) === 1 || key.length < MIN_LENGTH) return mapChildren(schema, path, share);
    let name = names.get(key);
    if (name === undefined) {
      name = freeName(path, definitions);
      names.set(key, name);
      // Reserve the name before the children choose theirs.
      definitions[name] = shape;
      definitions[name] = mapChildren(shape, path, share);
    }
    return { ...annotations, $ref: prefix + name };
  };
  for (const [name, root] of Object.entries(roots)) definitions[name] = mapChildren(root, [name], share);
  return definitions;
}

/** The description and default belong to a field, so they stay beside the reference. */
function split({ description, default: value, ...shape }: Schema): { shape: Schema; annotations: Schema } {
  const annotations = Object.entries({ description, default: value }).filter(([, v]) => v !== undefined);
  return { shape, annotations: Object.fromEntries(annotations) };
}

function mapChildren(schema: Schema, path: readonly string[], visit: Visitor): Schema {
  const mapped = Object.entries(schema).map(([keyword, value]) => {
    if (keyword === 'properties') {
      const fields = Object.entries(value as Record<string, Schema>);
      return [
        keyword,
        Object.fromEntries(fields.map(([name, field]) => [name, visit(field, [...path, name])])),
      ];
    }
    if (keyword === 'oneOf' || keyword === 'anyOf')
      return [keyword, (value as Schema[]).map((option) => visit(option, path))];
    if ((keyword === 'items' || keyword === 'additionalProperties') && typeof value === 'object')
      return [keyword, visit(value as Schema, path.with(-1, `${path.at(-1)}Item`))];
    return [keyword, value];
  });
  return Object.fromEntries(mapped);
}

/** The shortest unused suffix of the path, in PascalCase. */
function freeName(path: readonly string[], taken: object): string {
  let name = '';
  for (const part of path.toReversed()) {
    name = part.replace(/(?:^|\W)(\w)/g, (_, letter: string) => letter.toUpperCase()) + name;
    if (!Object.hasOwn(taken, name)) return name;
  }
  return freeName([...path, 'variant'], taken);
}
