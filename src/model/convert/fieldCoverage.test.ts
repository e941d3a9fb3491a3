/** Walks the mongodb.com/v1 schemas, so that a field the converter forgets fails a test. */
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { formatPath, isMap, type Loose, valueAt } from '../schema/paths.ts';
import { fieldsOf, shapeOf, unwrap } from '../schema/shapes.ts';
import { type Validation, validate } from '../validate.ts';
import { operatorMongodbSpec, operatorUserSpec } from './mongodbComSchema.ts';

type Schema = z.core.$ZodType;
type Path = readonly (string | number)[];

/** Two valid values for fields where the type alone does not give any. */
const VALUES: Readonly<Record<string, readonly unknown[]>> = {
  version: ['8.0.5', '7.0.5'],
  featureCompatibilityVersion: ['8.0', 'AlwaysMatchVersion'],
  additionalMongodConfig: [{ 'systemLog.verbosity': 1 }, { 'systemLog.verbosity': 2 }],
  shardNames: ['a-0', 'a-1'],
  votes: [0, 1],
  priority: ['2', '3'],
  hidden: [true, false],
  secondaryDelaySecs: [1, 2],
  cpu: [1, 2],
  memory: ['2Gi', '4Gi'],
  storage: ['20Gi', '30Gi'],
  metricsPath: ['/a', '/b'],
  port: [30_000, 31_000],
  actions: ['find', 'insert'],
  clientSource: ['10.0.0.0/8', '10.0.0.0/9'],
  serverAddress: ['10.0.0.0/8', '10.0.0.0/9'],
  'spec.security.tls.mode': ['preferTLS', 'requireTLS'],
  'spec.security.authentication.agents.mode': ['SCRAM', 'X509'],
  'spec.security.roles[0].db': ['admin', 'a'],
  'spec.maintenance': [{}, { windows: [{ cron: '0 2 * * 6', duration: '1h' }] }],
  'spec.placement': [{ hosts: ['a'] }, { hosts: ['b'] }],
  'spec.resources': [{ cpu: 1 }, { cpu: 2 }],
  'spec.storage': [{ size: '20Gi' }, { size: '30Gi' }],
  'spec.mechanisms': [['SCRAM-SHA-256'], ['SCRAM-SHA-1']],
  'spec.authenticationRestrictions': [[], [{ clientSource: ['10.0.0.0/8'] }]],
  'spec.customData': [{ a: 1 }, { a: 2 }],
  'spec.backup.storage': ['a', 'b'],
  'spec.dataSource': [{ backup: 'a' }, { backup: 'b' }],
  'spec.adoption': ['a:1', 'b:1'].map((seed) => ({ seeds: [seed], keyFileSecretRef: { name: 'key' } })),
  'spec.dataAccess': [{}, { readWrite: true }],
  'spec.deletionProtection': [true, false],
  'spec.initialSync': ['Snapshot', 'Logical'],
  'spec.paused': [true, false],
  'spec.suspend': [true, false],
  'spec.timing': [{}, { patchDelay: '1d' }],
};

function valuesOf(schema: Schema, path: Path): readonly unknown[] {
  const known = VALUES[formatPath(path)] ?? VALUES[path.findLast((part) => typeof part === 'string') ?? ''];
  if (known !== undefined) return known;
  if (schema instanceof z.ZodEnum) return schema.options;
  if (schema instanceof z.ZodBoolean) return [true, false];
  if (schema instanceof z.ZodNumber) return [3, 5];
  return schema instanceof z.ZodRecord ? [{ a: 'one' }, { a: 'two' }] : ['one', 'two'];
}

interface Leaf {
  readonly path: Path;
  /** Values of the enclosing schema that differ only in this leaf. */
  readonly variants: readonly unknown[];
}

function leavesOf(wrapped: Schema, path: Path, base: unknown): readonly Leaf[] {
  const schema = unwrap(wrapped);
  const below = (child: Schema, key: string | number, wrap: (value: unknown) => unknown): Leaf[] =>
    leavesOf(child, [...path, key], valueAt(base, [key])).map((leaf) => ({
      ...leaf,
      variants: leaf.variants.map(wrap),
    }));
  if (schema instanceof z.ZodArray) return below(schema.element, 0, (value) => [value]);
  const fields = [...fieldsOf(schema)];
  if (fields.length === 0) return [{ path, variants: valuesOf(schema, path) }];
  const required = fields
    .filter(([key, child]) => shapeOf(key, child).required)
    .map(([key, child]) => [key, below(child, key, (value) => value)[0]?.variants[0]]);
  const siblings = { ...Object.fromEntries(required), ...(isMap(base) ? base : {}) };
  return fields.flatMap(([key, child]) => below(child, key, (value) => ({ ...siblings, [key]: value })));
}

/** `warnings` is the list that `apply` prints; entries that only `convert` reports do not count. */
function outcomeOf(path: string, results: readonly Validation[]): string {
  const covers = (found: Problem): boolean =>
    `${path}.`.startsWith(`${found.path}.`) || path.startsWith(`${found.path}[`);
  const accepted = results.filter(({ object }) => object !== undefined);
  if (accepted.length === 0)
    return results.every(({ problems }) => problems.some(covers))
      ? 'refused'
      : `untested: ${JSON.stringify(results[0]?.problems)}`;
  const silent = accepted.filter(({ warnings }) => !warnings.some(covers));
  if (accepted.some(({ object }) => !isDeepStrictEqual(object?.spec, accepted[0]?.object?.spec)))
    return 'converted';
  // One value may pass silently: the one that describes what Belay does anyway.
  if (silent.length > 1) return 'dropped';
  return silent.length < accepted.length ? 'warned' : 'refused';
}

// These bases produce no warnings, which could otherwise hide a dropped field.
const security = {
  tls: { enabled: true },
  authentication: { enabled: true, modes: ['SCRAM'] },
  roles: [
    {
      role: 'reader',
      db: 'admin',
      privileges: [{ actions: ['find'], resource: { db: 'a', collection: 'b' } }],
    },
  ],
};
const database = { version: '8.0.5', security };
const BASES: readonly [string, string, Schema, Loose][] = [
  ['Standalone', 'MongoDB', operatorMongodbSpec, { ...database, type: 'Standalone' }],
  ['ReplicaSet', 'MongoDB', operatorMongodbSpec, { ...database, type: 'ReplicaSet', members: 3 }],
  [
    'ShardedCluster',
    'MongoDB',
    operatorMongodbSpec,
    {
      ...database,
      type: 'ShardedCluster',
      shardCount: 1,
      mongodsPerShardCount: 3,
      mongosCount: 2,
      configServerCount: 3,
    },
  ],
  [
    'MongoDBUser',
    'MongoDBUser',
    operatorUserSpec,
    { username: 'app', roles: [{ name: 'read', db: 'a' }], mongodbResourceRef: { name: 'a' } },
  ],
];

test.each(BASES)(
  'B1.3 every field of a %s is converted, warned about or refused',
  { timeout: 60_000 },
  (_, kind, schema, base) => {
    const check = (spec: unknown): Validation =>
      validate({ apiVersion: 'mongodb.com/v1', kind, metadata: { name: 'a' }, spec });
    expect(check(base)).toMatchObject({ problems: [], warnings: [] });
    const outcomes = leavesOf(schema, ['spec'], base).map(
      ({ path, variants }) => `${formatPath(path)} ${outcomeOf(formatPath(path), variants.map(check))}`,
    );
    expect(outcomes.length).toBeGreaterThan(fieldsOf(schema).size);
    expect(outcomes.filter((line) => !/ (converted|warned|refused)$/.test(line))).toEqual([]);
  },
);
