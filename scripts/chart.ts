/** The generated files of the Helm chart: CRDs and webhook rules from the schemas that Belay validates with. */
import { readFileSync } from 'node:fs';
import { Document, isMap, parse, visit } from 'yaml';
import { z } from 'zod';
import { operatorMongodbSpec, operatorUserSpec } from '../src/model/convert/mongodbComSchema.ts';
import { backupObjectSchema, backupStorageSchema, restoreSchema } from '../src/model/kinds/backup.ts';
import { healthSchema } from '../src/model/kinds/health.ts';
import { roleSchema } from '../src/model/kinds/role.ts';
import { flatMongodbJsonSchema, jsonSchema } from '../src/model/schema.ts';
import {
  drillResourceSchema,
  operationResourceSchema,
  operationTypeSchema,
  storageProjectSchema,
} from '../src/operator/plan/recoveryResources.ts';

interface Schema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
  readonly additionalProperties?: Schema | boolean;
  readonly [keyword: string]: unknown;
}

interface Resource {
  readonly group: string;
  readonly names: { readonly kind: string; readonly plural: string; readonly shortNames?: readonly string[] };
  readonly description: string;
  readonly scope?: 'Cluster';
  readonly spec: z.ZodType;
  readonly status?: z.ZodType;
  /** The belay.dev/v1 kind, which describes the fields that have the same meaning in both. */
  readonly native?: Schema | undefined;
  readonly columns?: Readonly<Record<string, string>>;
  /** Columns after Age, which leave the others at their positions. */
  readonly addedColumns?: Readonly<Record<string, string>>;
  readonly rules?: readonly object[];
  readonly scale?: { readonly specReplicasPath: string; readonly statusReplicasPath: string };
}

const [S3, FILESYSTEM] = backupStorageSchema.shape.spec.options;
const CHART = 'packaging/helm/belay';
const DATABASE = { MongoDB: '.spec.mongodbResourceRef.name' };
const phaseStatus = z.object({
  phase: z.string().optional().describe('Summary of the state.'),
  message: z.string().optional().describe('What the resource waits for, or why it failed.'),
  observedGeneration: z.int().optional().describe('The metadata.generation that this status describes.'),
  warnings: z.array(z.string()).optional().describe('Risks, and fields that have no effect.'),
});

const RESOURCES: readonly Resource[] = [
  {
    group: 'mongodb.com',
    names: { kind: 'MongoDB', plural: 'mongodb', shortNames: ['mdb'] },
    description: 'A standalone server, replica set or sharded cluster.',
    spec: operatorMongodbSpec,
    status: phaseStatus.extend({
      health: z
        .object({
          state: z
            .string()
            .optional()
            .describe(healthSchema.shape.state.description ?? ''),
        })
        .optional()
        .describe('Whether the database serves applications, whatever change is in progress.'),
    }),
    native: flatMongodbJsonSchema(),
    columns: { Version: '.status.version', Type: '.spec.type' },
    addedColumns: { Health: '.status.health.state' },
    rules: [{ rule: 'self.type == oldSelf.type', fieldPath: '.type', message: 'cannot be changed' }],
    scale: { specReplicasPath: '.spec.members', statusReplicasPath: '.status.members' },
  },
  {
    group: 'mongodb.com',
    names: { kind: 'MongoDBUser', plural: 'mongodbusers', shortNames: ['mdbu'] },
    description: 'A database user and the Secret with its connection strings.',
    spec: operatorUserSpec,
    status: phaseStatus,
    native: jsonSchema('MongoDBUser'),
  },
  {
    group: 'mongodb.com',
    names: { kind: 'ClusterMongoDBRole', plural: 'clustermongodbroles', shortNames: ['cmdbr'] },
    description: 'A user-defined role that a MongoDB in any namespace can list in spec.security.roleRefs.',
    scope: 'Cluster',
    spec: roleSchema,
  },
  {
    group: 'belay.dev',
    names: { kind: 'BackupStorage', plural: 'backupstorages' },
    description: 'A location for backups.',
    spec: z.discriminatedUnion('type', [S3.extend(storageProjectSchema.shape), FILESYSTEM]),
    status: phaseStatus,
  },
  {
    group: 'belay.dev',
    names: { kind: 'Backup', plural: 'backups' },
    description: 'One backup of a MongoDB.',
    spec: backupObjectSchema.shape.spec,
    status: phaseStatus,
    columns: DATABASE,
  },
  {
    group: 'belay.dev',
    names: { kind: 'Restore', plural: 'restores' },
    description: 'Restores a MongoDB from a backup or to a point in time.',
    spec: restoreSchema.shape.spec.extend({
      backup: z.string().optional().describe('Name of the Backup. Optional with pointInTime; not with undo.'),
    }),
    status: phaseStatus,
    columns: DATABASE,
  },
  {
    group: 'belay.dev',
    names: { kind: 'RestoreDrill', plural: 'restoredrills' },
    description: 'Tests a backup by restoring it into a scratch MongoDB.',
    spec: drillResourceSchema,
    status: phaseStatus,
    columns: DATABASE,
  },
  {
    group: 'belay.dev',
    names: { kind: 'Operation', plural: 'operations' },
    description: 'A restart, repair or other action on a MongoDB. It runs once.',
    spec: z
      .object(Object.assign({}, ...operationResourceSchema.options.map(({ shape }) => shape)))
      .partial()
      .extend({ type: operationTypeSchema }),
    status: phaseStatus,
    columns: { ...DATABASE, Type: '.spec.type' },
  },
];

const PRESERVE = { 'x-kubernetes-preserve-unknown-fields': true };
const KEYWORDS = [
  'type',
  'required',
  'enum',
  'pattern',
  'minimum',
  'maximum',
  'minLength',
  'minItems',
  'maxItems',
];

const mapValues = <T, U>(
  record: Readonly<Record<string, T>>,
  map: (value: T, key: string) => U,
): Record<string, U> =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));

/** Equal parts become one object, which YAML writes once. */
const shared = new Map<string, unknown>();
function share<T>(value: T): T {
  const key = JSON.stringify(value);
  if (!shared.has(key)) shared.set(key, value);
  return shared.get(key) as T;
}

/**
 * A structural schema: one type per field and no defaults. Unknown fields are kept, because the API server would
 * otherwise drop them before the webhook could report them.
 */
function structural(schema: Schema, native?: Schema): Schema {
  const description = schema.description ?? native?.description;
  const described = description === undefined ? {} : { description };
  if (schema.oneOf?.every((option) => option.type === 'object')) {
    const properties = Object.assign({}, ...schema.oneOf.map((option) => option.properties));
    return structural({ ...described, type: 'object', properties });
  }
  if (typeof schema.type !== 'string') return { ...described, ...PRESERVE };
  const keywords = Object.entries(schema).filter(
    ([key, value]) => KEYWORDS.includes(key) && Math.abs(Number(value)) !== Number.MAX_SAFE_INTEGER,
  );
  const own = { ...described, ...Object.fromEntries(keywords) };
  if (schema.type === 'array') return { ...own, items: structural(schema.items ?? {}, native?.items) };
  if (schema.type !== 'object') return own;
  const { properties, additionalProperties: values } = schema;
  if (properties !== undefined) {
    const fields = mapValues(properties, (field, name) => structural(field, native?.properties?.[name]));
    return { ...own, ...PRESERVE, properties: share(fields) };
  }
  const isTyped = typeof values === 'object' && values.type !== undefined;
  return { ...own, ...(isTyped ? { additionalProperties: structural(values) } : PRESERVE) };
}

const toJson = (schema: z.ZodType): Schema =>
  z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }) as Schema;

const textColumns = (columns: Readonly<Record<string, string>>): readonly object[] =>
  Object.entries(columns).map(([name, jsonPath]) => ({ name, type: 'string', jsonPath }));

function definition({
  group,
  names,
  description,
  scope,
  spec,
  status,
  native,
  columns,
  addedColumns = {},
  rules,
  scale,
}: Resource): object {
  const properties = {
    spec: {
      ...structural(toJson(spec.describe('The desired state.')), native?.properties?.['spec']),
      'x-kubernetes-validations': rules,
    },
    status: status && {
      ...structural(toJson(status.describe('The state that the operator last observed.'))),
      // Flux and Helm take a resource without a status for ready.
      default: { observedGeneration: -1 },
    },
  };
  const shown = status ? { Phase: '.status.phase', ...columns } : {};
  const version = {
    name: 'v1',
    served: true,
    storage: true,
    subresources: status && { status: {}, scale },
    additionalPrinterColumns: [
      ...textColumns(shown),
      { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
      ...textColumns(addedColumns),
      ...(status ? [{ name: 'Message', type: 'string', jsonPath: '.status.message', priority: 1 }] : []),
    ],
    schema: { openAPIV3Schema: { description, type: 'object', required: ['spec'], properties } },
  };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${names.plural}.${group}` },
    spec: { group, names, scope: scope ?? 'Namespaced', versions: [version] },
  };
}

/** Kubernetes reads YAML 1.1. Collections without nested maps take one line. */
function yaml(value: unknown): string {
  const document = new Document(value, { version: '1.1' });
  visit(document, {
    Map(_, node) {
      node.flow = !JSON.stringify(node.toJS(document)).includes('{"', 1);
    },
    Seq(_, node) {
      node.flow = !node.items.some(isMap);
    },
  });
  return `# Generated by npm run generate.\n${document.toString({ lineWidth: 0, flowCollectionPadding: false })}`;
}

const webhookRules = (): readonly object[] =>
  [...new Set(RESOURCES.map(({ group }) => group))].map((group) => ({
    apiGroups: [group],
    apiVersions: ['v1'],
    operations: ['CREATE', 'UPDATE'],
    resources: RESOURCES.filter((resource) => resource.group === group).flatMap(
      ({ names: { plural }, scale }) => (scale ? [plural, `${plural}/scale`] : [plural]),
    ),
  }));

/** Makes Helm refuse a misspelled value. The types are those of the defaults. */
function valuesSchema(value: unknown, key = ''): Schema {
  if (Array.isArray(value)) return { type: 'array' };
  if (typeof value !== 'object' || value === null) return { type: typeof value };
  if (key === 'resources' || Object.keys(value).length === 0) return { type: 'object' };
  return { type: 'object', additionalProperties: false, properties: mapValues({ ...value }, valuesSchema) };
}

export const chartFiles = (json: (value: unknown) => string): Readonly<Record<string, () => string>> => ({
  ...Object.fromEntries(
    RESOURCES.map((resource) => [
      `${CHART}/crds/${resource.names.plural}.yaml`,
      () => yaml(definition(resource)),
    ]),
  ),
  [`${CHART}/webhook-rules.yaml`]: () => yaml(webhookRules()),
  // Helm adds `global` to the values of a subchart.
  [`${CHART}/values.schema.json`]: () =>
    json(valuesSchema({ ...parse(readFileSync(`${CHART}/values.yaml`, 'utf8')), global: {} })),
});
