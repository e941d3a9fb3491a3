/** Stored specs are read through today's types without parsing, so a release must have stored every field that the types require. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { documentJsonSchema } from '../src/model/schema.ts';
import { COMMITS } from './support/release.ts';

interface Schema {
  readonly $ref?: string;
  readonly $defs?: Readonly<Record<string, Schema>>;
  readonly oneOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly default?: unknown;
}

/** By the path of each object in a spec, the fields that it always has after validation. */
function guaranteedFields({ $defs = {} }: Schema): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, readonly string[]>();
  const resolve = (schema: Schema): Schema => ({ ...$defs[schema.$ref?.split('/').at(-1) ?? ''], ...schema });
  const visit = (given: Schema, path: string): void => {
    const { oneOf = [], anyOf = [], items, properties = {}, required = [] } = resolve(given);
    for (const variant of [...oneOf, ...anyOf]) visit(variant, path);
    if (items !== undefined) visit(items, `${path}[]`);
    for (const [name, field] of Object.entries(properties)) {
      const always = required.includes(name) || 'default' in resolve(field);
      found.set(path, [...(found.get(path) ?? []), ...(always ? [name] : [])]);
      visit(field, `${path}.${name}`);
    }
  };
  for (const [kind, { properties }] of Object.entries($defs))
    if (properties?.['spec'] !== undefined) visit(properties['spec'], `${kind}.spec`);
  return found;
}

function missingFields(released: Schema, current: Schema): readonly string[] {
  const today = guaranteedFields(current);
  return [...guaranteedFields(released)].flatMap(([path, stored]) =>
    (today.get(path) ?? []).filter((name) => !stored.includes(name)).map((name) => `${path}.${name}`),
  );
}

test.each(Object.entries(COMMITS))(
  'a spec stored by %s has every field that is required or has a default',
  (_, commit) => {
    const text = execFileSync('git', ['show', `${commit}:docs/reference/belay.schema.json`], {
      encoding: 'utf8',
      maxBuffer: 2 ** 26,
    });
    const released: Schema = JSON.parse(text);
    expect(guaranteedFields(released).get('MongoDB.spec.security')).toContain('tls');
    expect(missingFields(released, documentJsonSchema())).toEqual([]);
  },
);

test('a new field with a default is reported, and a new optional one is not', () => {
  const withFields = (properties: Record<string, Schema>): Schema => ({
    $defs: { Host: { properties: { spec: { properties } } } },
  });
  expect(
    missingFields(withFields({ old: {} }), withFields({ old: {}, optional: {}, port: { default: 1 } })),
  ).toEqual(['Host.spec.port']);
});
