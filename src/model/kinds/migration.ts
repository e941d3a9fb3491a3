/** The copy of another MongoDB deployment into a new database. */

import { z } from 'zod';
import { belay } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { MINUTE, type Millis } from '../../base/units.ts';
import { checkedText, type DeepReadonly, durationWithin, nameText, timestampText } from '../schema/fields.ts';
import { DEFAULT_NAMESPACE } from '../schema/meta.ts';
import { isMap, type Loose, listAt, mapAt, numberAt, textAt } from '../schema/paths.ts';
import type { Warning } from '../schema/problems.ts';
import { parseBytes } from '../schema/quantity.ts';
import { recoversOwnData } from './dataSource.ts';

/** Ends the name of the Secret that `belay migrate` stores. */
export const SOURCE_SECRET_SUFFIX = '-migration';

/** The roles with which the system users could write despite the write block. They get them at the cutover. */
export const WITHHELD_ROLES = {
  databaseAdmin: ['restore', 'backup'],
  backup: ['restore', 'pbmAnyAction'],
} as const;

const MAX_IGNORED = 1_000;
const MAX_DATABASES = 10_000;
const MIN_BYTES_PER_SECOND = 1024;

function databaseNameProblem(name: string): string | undefined {
  if (['admin', 'config', 'local'].includes(name))
    return 'is a system database, which is never copied; remove it from the list';
  return /^[^/\\. "$*\p{Cc}]{1,63}$/u.test(name)
    ? undefined
    : 'must be the name of one database, such as "shop", without a collection or a wildcard';
}

const databaseList = () =>
  z
    .array(checkedText('shop', databaseNameProblem))
    .min(1, { error: 'must list at least one database, or be omitted' })
    .max(MAX_DATABASES, { error: `can list at most ${MAX_DATABASES} databases` })
    .optional();

const namespaceProblem = (name: string): string | undefined =>
  /^[^/\\. "$*\p{Cc}]{1,63}\.(\*|[^$*\p{Cc}]{1,255})$/u.test(name)
    ? undefined
    : 'must name a collection, such as "shop.heartbeats", or all of a database, such as "logs.*"';

function rateProblem(text: string): string | undefined {
  const rate = parseBytes(text);
  if (!rate.ok) return rate.error;
  return rate.value < MIN_BYTES_PER_SECOND ? 'must be at least 1Ki; omit it for no limit' : undefined;
}

export const migrationSchema = z.strictObject({
  secretRef: z
    .strictObject({ name: nameText('orders-source').describe('Name of the secret.') })
    .describe(
      'Secret with the key connectionString, for a user that can read the source. Optional keys: ca.crt, and client.pem with a client key and certificate.',
    ),
  includeDatabases: databaseList().describe(
    'Databases to copy. Defaults to all. The copy of a database that is removed from the list is deleted.',
  ),
  excludeDatabases: databaseList().describe(
    'Databases to leave out. The copy of a database that is added to the list is deleted.',
  ),
  ignoreWritesTo: z
    .array(checkedText('shop.heartbeats', namespaceProblem))
    .max(MAX_IGNORED, { error: `can list at most ${MAX_IGNORED} collections` })
    .optional()
    .describe(
      'Collections, or DATABASE.*, whose writes do not hold up the cutover. They are copied, but may lack their last writes. Can be changed while the copy runs.',
    ),
  maxBytesPerSecond: checkedText('50Mi', rateProblem)
    .optional()
    .describe('Limit for reading from the source, such as "50Mi". Can be changed while the copy runs.'),
});
export type MigrationSpec = DeepReadonly<z.output<typeof migrationSchema>>;

export const DEFAULT_CUTOVER_TIMEOUT: Millis = 5 * MINUTE;

/** The fields of the operation Cutover. */
export const cutoverFields = {
  timeout: durationWithin('5s', '24h')
    .optional()
    .describe('How long to wait for the writes on the source to stop. Defaults to 5m.'),
  force: z
    .boolean()
    .optional()
    .describe(
      'Copy the changes that the source still gives, without waiting for it to be quiet. Writes that were not copied are lost.',
    ),
  waitForClients: z
    .boolean()
    .optional()
    .describe(
      "Wait until the source's recent writers have disconnected, its periodic writes have stopped, and its index builds have ended. Defaults to true. With false, three seconds without a write are enough, and later writes are lost.",
    ),
} as const;

export const waitsForClients = (spec: {
  readonly force?: boolean | undefined;
  readonly waitForClients?: boolean | undefined;
}): boolean => !spec.force && spec.waitForClients !== false;

export const MIGRATION_STAGES = [
  'Preparing',
  'Copying',
  'Verifying',
  'Following',
  'CuttingOver',
  'Finished',
  'Failed',
] as const;
export type MigrationStage = (typeof MIGRATION_STAGES)[number];

export const migrationStatusSchema = z.strictObject({
  stage: z
    .enum(MIGRATION_STAGES)
    .describe('Stage of the migration. The database refuses writes of applications until Finished.'),
  message: z.string().describe('What the migration is doing, or why it cannot continue.'),
  member: z.string().optional().describe('Member whose agent reads the source.'),
  progress: z
    .strictObject({
      doneBytes: z.number().describe('Bytes of documents that are done.'),
      totalBytes: z.number().describe('Estimated size of all documents.'),
      doneCollections: z.number().describe('Collections that are done.'),
      totalCollections: z.number().describe('Number of all collections.'),
    })
    .optional()
    .describe('Progress of the stages Copying and Verifying.'),
  lagMillis: z
    .number()
    .optional()
    .describe('How far the copy is behind the source, in milliseconds. Absent without a change feed.'),
  writers: z
    .array(
      z.strictObject({
        address: z.string().optional().describe('Address of the client.'),
        application: z.string().optional().describe('Application or driver name that the client sent.'),
        user: z.string().optional().describe('User that the client has logged in as.'),
      }),
    )
    .optional()
    .describe('Until the cutover, the clients that may still write to the source.'),
  cutoverAt: timestampText().optional().describe('When the database began to accept writes.'),
  lateWrites: z
    .strictObject({
      count: z.number().describe('Number of writes.'),
      namespaces: z.array(z.string()).describe('Up to 20 of the collections that they changed.'),
      samples: z
        .array(
          z.strictObject({
            namespace: z.string().describe('Collection of the document.'),
            id: z.string().describe('Its _id, as Extended JSON.'),
          }),
        )
        .describe('Up to 20 of the documents that they changed.'),
    })
    .optional()
    .describe(
      'Writes on the source that the copy lacks. The collection admin.belayLateWrites lists their documents.',
    ),
});
export type MigrationStatus = DeepReadonly<z.output<typeof migrationStatusSchema>>;

export const isBeforeCutover = (
  status: { readonly migration?: MigrationStatus | undefined } | null | undefined,
): boolean => status?.migration !== undefined && status.migration.stage !== 'Finished';

export function migrationSpecProblems(spec: Loose): readonly Problem[] {
  const { migration } = spec;
  if (!isMap(migration)) return [];
  const problems = (recoversOwnData(spec) ? ['adoption'] : ['dataSource', 'adoption'])
    .filter((field) => spec[field] !== undefined)
    .map((field) => ({
      path: 'spec.migration',
      message: `cannot be combined with spec.${field}: a migration copies into an empty database; remove one of them`,
    }));
  if (migration['includeDatabases'] !== undefined && migration['excludeDatabases'] !== undefined)
    problems.push({
      path: 'spec.migration.excludeDatabases',
      message: 'cannot be combined with includeDatabases; remove one of them',
    });
  return problems;
}

/** The databases that a migration copies, in a form that does not depend on their order. */
export const selectionOf = (migration: unknown): readonly (readonly unknown[])[] =>
  ['includeDatabases', 'excludeDatabases'].map((field) => [...new Set(listAt(migration, field))].sort());

/** Judges a change by the stored document. The planner and the agent do not rely on it, because a status can be old. */
export function migrationChange(
  before: Loose,
  next: Loose,
): { readonly problems: readonly Problem[]; readonly warnings: readonly Warning[] } {
  const old = mapAt(before, 'spec');
  const stage = textAt(before, 'status', 'migration', 'stage');
  // A current status without a stage belongs to kept data, for which the field is ignored.
  const isObserved =
    textAt(before, 'status', 'phase') !== undefined &&
    numberAt(before, 'status', 'observedGeneration') === numberAt(before, 'metadata', 'generation');
  const isUnfinished =
    stage === undefined ? old['migration'] !== undefined && !isObserved : stage !== 'Finished';
  const refuse = (field: string, message: string) => ({
    problems: [{ path: `spec.${field}`, message }],
    warnings: [],
  });
  if (!isUnfinished)
    return old['migration'] === undefined && next['migration'] !== undefined
      ? refuse(
          'migration',
          'cannot be added to an existing database, whose data it would replace. If this database was already migrated, remove spec.migration from your file; otherwise migrate under a new name',
        )
      : { problems: [], warnings: [] };
  const namespace = textAt(before, 'metadata', 'namespace') ?? DEFAULT_NAMESPACE;
  const cutover = belay(namespace, 'cutover', textAt(before, 'metadata', 'name') ?? 'NAME');
  if (old['migration'] !== undefined && next['migration'] === undefined)
    return refuse(
      'migration',
      `cannot be removed before the cutover; run ${cutover}, or on Kubernetes create an Operation of type Cutover. To abort the migration, delete the database`,
    );
  if ((numberAt(next, 'shardCount') ?? 0) < (numberAt(old, 'shardCount') ?? 0))
    return refuse('shardCount', 'cannot be lowered before the cutover of spec.migration');
  const hasOtherSelection =
    old['migration'] !== undefined &&
    !equalValues(selectionOf(old['migration']), selectionOf(next['migration']));
  const message = 'selects other databases, so the copies of those that are no longer selected are deleted';
  return {
    problems: [],
    warnings: hasOtherSelection ? [{ path: 'spec.migration', message, once: true }] : [],
  };
}

/** The user in `admin` that writes the copy. It exists until the cutover. */
export const COPY_USER = '__belay_migration';
