import { z } from 'zod';
import { hash } from '../../base/rng.ts';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  bytesText,
  checkedText,
  cronText,
  type DeepReadonly,
  durationWithin,
  nameText,
  timestampText,
  wholeNumber,
} from '../schema/fields.ts';
import { isMap } from '../schema/paths.ts';
import { oplogFileSchema } from './oplogFile.ts';
import { replaySchema } from './replay.ts';
import { JAVASCRIPT } from './transform.ts';

/** The operator keeps a project for each name, so the drills of one database share theirs. */
export const scratchNameInPods = (database: string): string => `drill-${hash(database).toString(36)}`;

const MAX_FILTER_LENGTH = 4096;

function filterProblem(text: string): string | undefined {
  if (text.length > MAX_FILTER_LENGTH) return `must be at most ${MAX_FILTER_LENGTH} characters`;
  const malformed = 'must be a JSON object, such as {"status": "paid"}';
  let problem: string | undefined;
  try {
    const filter: unknown = JSON.parse(text, (key, value) => {
      if (JAVASCRIPT.has(key))
        problem = `must not contain ${key}, which runs JavaScript; use query operators or $expr`;
      return value;
    });
    return isMap(filter) ? problem : malformed;
  } catch {
    return malformed;
  }
}

function collectionProblem(text: string): string | undefined {
  if (!/^[^./\\\s"$\0]{1,63}\.[^$\0]{1,250}$/.test(text))
    return 'must be "db.collection", such as "shop.orders"';
  return /^(admin|config|local)\./i.test(text) ? 'must be in an application database' : undefined;
}

export const applicationCollection = (): z.ZodString => checkedText('shop.orders', collectionProblem);

export const queryFilter = (): z.ZodString => checkedText('{}', filterProblem);

const querySchema = z.strictObject({
  collection: applicationCollection().describe('Collection to query, as "db.collection".'),
  filter: queryFilter()
    .default('{}')
    .describe('Query filter as a string of Extended JSON. Operators that run JavaScript are refused.'),
  minCount: wholeNumber(1, 1e12).default(1).describe('The drill fails if fewer documents match.'),
});

export const AUTO_LIMIT = 'auto';
export const DEFAULT_LIMIT = '6h';

const settings = {
  query: querySchema.optional().describe('A query that the restored data must satisfy.'),
  hosts: z
    .array(nameText('db4'))
    .min(1, { error: 'must name at least one host' })
    .optional()
    .describe("Hosts that may run the scratch database. Defaults to the source's hosts."),
  memory: bytesText().default('2Gi').describe('Memory of the scratch replica set, or of each of its shards.'),
  timeLimit: durationWithin('1s', '7d', AUTO_LIMIT)
    .default(DEFAULT_LIMIT)
    .describe(
      'The drill fails if its checks have not passed this long after it was created. With auto, it fails after 6h without progress.',
    ),
} as const;

export const drillPolicySchema = z.strictObject({
  cron: cronText().optional().describe('Schedule in UTC. Without it, drills run only on request.'),
  ...settings,
});

const drillSpec = z.strictObject({
  mongodbResourceRef: z
    .strictObject({ name: nameText('orders').describe('Name of the MongoDB in this namespace.') })
    .describe('The database whose backup is tested. It may have been deleted.'),
  backup: nameText('orders-nightly-1')
    .optional()
    .describe(
      'Backup to restore, to its own time. By default, the drill restores the latest restorable write.',
    ),
  storage: nameText('offsite').optional().describe('Test the newest backup on this BackupStorage.'),
  ...settings,
});

const recoveryMillis = z
  .number()
  .describe('Time from creating the scratch database until it was Ready with the data.');

const drillStatus = z.strictObject({
  ...commonStatus,
  state: z
    .enum(['Waiting', 'Running', 'Succeeded', 'Failed'])
    .optional()
    .describe('A drill ends only after its scratch database is deleted.'),
  stage: z
    .enum(['Creating', 'Restoring', 'Validating', 'Querying', 'CleaningUp'])
    .optional()
    .describe('Current stage of a running drill.'),
  backup: z.string().optional().describe('The Backup that is restored.'),
  sourceUid: z.string().optional().describe('Uid of the MongoDB that the result applies to.'),
  pointInTime: timestampText().optional().describe('Time up to which the oplog is replayed.'),
  oplogPosition: z.string().optional().describe('With an oplog archive, the exact end of the replay.'),
  allFiles: z.boolean().optional().describe("The drill must read the oplog's file of its snapshot too."),
  oplogFile: oplogFileSchema
    .optional()
    .describe("Whether the restore of a snapshot skipped the oplog's file."),
  replay: replaySchema.optional(),
  scratch: z.string().optional().describe('Name of the scratch MongoDB.'),
  scratchSpec: z
    .record(z.string(), z.unknown())
    .optional()
    .describe('On Kubernetes, the scratch MongoDB that the operator must provide.'),
  recoveryMillis: recoveryMillis.optional().describe('Measured recovery time, in milliseconds.'),
  collections: z.int().optional().describe('Number of collections that passed validation.'),
  documents: z.number().optional().describe('Number of documents in them.'),
  matched: z.number().optional().describe('Number of documents that matched the query.'),
  unrestorable: z
    .boolean()
    .optional()
    .describe('The restore or the validation failed, so the backup is marked.'),
  failure: z.string().optional().describe('Why the drill failed.'),
  startedAt: timestampText().optional().describe('When it started.'),
  requeuedAt: timestampText()
    .optional()
    .describe(
      'When a scheduled drill last made way for a restore or a repair. Its time limit counts from then.',
    ),
  progressAt: timestampText().optional().describe('The minute in which it last made progress.'),
  checkProgress: z.number().optional().describe('A counter of how far the current check has come.'),
  checkedAt: timestampText().optional().describe('When its result was known.'),
  finishedAt: timestampText().optional().describe('When it had cleaned up.'),
});
export type DrillStatus = Partial<DeepReadonly<z.output<typeof drillStatus>>>;

export const restoreDrillSchema = envelope('RestoreDrill', drillSpec, drillStatus);
export type RestoreDrill = DeepReadonly<z.output<typeof restoreDrillSchema>>;

const result = {
  name: z.string().describe('Name of the RestoreDrill.'),
  at: timestampText().describe('When its result was known.'),
} as const;

const lastResults = {
  lastProven: z
    .strictObject({
      ...result,
      backup: z.string().describe('The Backup that it restored.'),
      storage: z.string().optional().describe('The BackupStorage of that backup.'),
      recoveryMillis,
      restoredBytes: z
        .number()
        .optional()
        .describe('Size of the restored files, if the backup was a snapshot.'),
      replayedMillis: z.number().optional().describe('Time from that snapshot to the restored time.'),
      replay: replaySchema.optional(),
    })
    .optional()
    .describe('The last drill that succeeded.'),
  lastFailed: z
    .strictObject({ ...result, message: z.string().describe('Why it failed.') })
    .optional()
    .describe('The last drill, if it failed.'),
} as const;

export const drillSummarySchema = z.strictObject({
  cron: z.string().optional().describe('The active schedule.'),
  next: timestampText().optional().describe('When the next scheduled drill runs.'),
  ...lastResults,
  storages: z
    .array(z.strictObject({ storage: z.string().describe('Name of the BackupStorage.'), ...lastResults }))
    .optional()
    .describe(
      'With spec.backup.copies: the results of each storage. A failure stands until that storage passes.',
    ),
});
export type DrillSummary = DeepReadonly<z.output<typeof drillSummarySchema>>;
