/** Generates documents from the schemas, so that a new field is covered without being listed. */
import { z } from 'zod';
import type { Rng } from '../../../src/base/rng.ts';
import { SERIES } from '../../../src/model/mongodb/series.ts';
import { SERVER_OPTIONS } from '../../../src/model/mongodb/serverOptions.ts';
import { isMap, type Loose } from '../../../src/model/schema/paths.ts';

export const VERSIONS = [...SERIES.map(({ name }) => `${name}.5`), '8.0.32-14'];

const LONGEST_NAME = [63, 63, 63, 61].map((length) => 'n'.repeat(length)).join('.');
/** Each field draws from the values that its own schema accepts. */
const SCALARS: readonly unknown[] = [
  ...[true, false, -1, 0, 0.5, 1, 2, 3, 5, 7, 9, 1000, 10_000, 65_535, 31_536_000],
  ...[
    '',
    'a',
    '7',
    '1.2',
    'db1',
    'admin',
    'orders',
    'constructor',
    'x'.repeat(50),
    'x'.repeat(63),
    LONGEST_NAME,
  ],
  ...[
    '*.shop.test',
    '*.test',
    'Shop.Test',
    'localhost',
    'xn--e1a.test',
    'db.shop.test:443',
    'https://s3.shop.test',
    '/srv/a b',
    `ssh-ed25519 ${'A'.repeat(68)}`,
  ],
  ...['ü "q": #\n- $x', '$external', 'find', 'read', 'shop.*', '10.0.0.0/8', '::/0', '203.0.113.7'],
  ...[
    '1',
    '1m',
    '500m',
    '50%',
    '1Ki',
    '1.5Gi',
    '64Gi',
    '1Pi',
    '1s',
    '2h',
    '400d',
    '02:00',
    '0 2 * * 6',
    '0 0 29 2 *',
    '0 0 30 2 *',
  ],
  ...[
    'Europe/Prague',
    'Pacific/Apia',
    '2026-11-29T10:00:00Z',
    '1795946400:17',
    '2026-02-31T10:00:00+14:00',
    '8.0',
    ...VERSIONS,
  ],
];

const accepted = new WeakMap<z.core.$ZodType, readonly unknown[]>();

/** A value with the required fields and one optional field at each level. Rules across fields may still refuse it. */
export function sample(rng: Rng, schema: z.core.$ZodType, base?: unknown, name = ''): unknown {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if ('innerType' in def) return sample(rng, def.innerType, base, name);
  if (def.type === 'literal') return rng.pick(def.values);
  if (def.type === 'enum') return rng.pick(Object.values(def.entries));
  if (def.type === 'union') {
    const fitting = def.options.find((option) => z.safeParse(option, base).success);
    return sample(rng, fitting ?? rng.pick(def.options), base, name);
  }
  if (def.type === 'array') {
    const items: unknown[] = Array.isArray(base) ? base : [];
    const at = rng.below(items.length + 1);
    return items.toSpliced(at, 1, sample(rng, def.element, items[at], name));
  }
  const fields: Loose = isMap(base) ? base : {};
  if (name === 'additionalMongodConfig') {
    const [key, { value }] = rng.pick([...SERVER_OPTIONS]);
    return { ...fields, [key]: value.example };
  }
  if (def.type === 'record')
    return { ...fields, [String(sample(rng, def.keyType))]: sample(rng, def.valueType) };
  if (def.type === 'object') {
    const entries = Object.entries(def.shape);
    const [chosen] =
      rng.pick(entries.flatMap((entry) => Array<typeof entry>(weightOf(entry[1])).fill(entry))) ?? [];
    const changed = entries.filter(
      ([key, field]) => key === chosen || (!(key in fields) && field._zod.optin === undefined),
    );
    return {
      ...fields,
      ...Object.fromEntries(changed.map(([key, field]) => [key, sample(rng, field, fields[key], key)])),
    };
  }
  if (!accepted.has(schema))
    accepted.set(
      schema,
      SCALARS.filter((value) => z.safeParse(schema, value).success),
    );
  return rng.pick(accepted.get(schema) ?? []);
}

/** The number of fields below a schema, so that deep ones are drawn as often as others. */
function weightOf(schema: z.core.$ZodType): number {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if ('innerType' in def) return weightOf(def.innerType);
  if (def.type === 'array') return 1 + weightOf(def.element);
  return def.type === 'object'
    ? Object.values(def.shape).reduce((sum, field) => sum + weightOf(field), 1)
    : 1;
}
