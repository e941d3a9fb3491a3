/** The checks of a restore drill. They can take hours, so they run in the background; after an agent restart they run again. */

import { setTimeout as sleep } from 'node:timers/promises';
import { BSON, type Document, type MongoClient, MongoError } from 'mongodb';
import { withoutDocuments } from '../../../base/redact.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { storesDocuments } from '../../../collections/collectionKind.ts';
import { applicationCatalog } from '../../../collections/liveCatalog.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { osErrorIn } from '../../../model/mongodb/limits.ts';
import type { DataCheck } from '../../../protocol/dataCheck.ts';
import type { CommandOutcome, DatabaseCommand } from '../../../protocol/goalConfig.ts';
import { abortable } from '../../../system/clock.ts';
import type { WorkGroup } from '../../../system/work.ts';
import { type CommandContext, done } from '../../core/database/commandContext.ts';
import { dropClient, endpointOf, openClient, refusal } from '../../core/database/mongo.ts';

type Command = Extract<DatabaseCommand, { kind: 'checkData' }>;

const MAX_MESSAGE_LENGTH = 1_000;
const PROGRESS_INTERVAL: Millis = SECOND;
const COMMENT = 'Belay restore drill';

interface Job {
  readonly requestId: string;
  readonly result: DataCheck;
  /** A transient error: it is reported once, and the next poll starts over. */
  interruption?: CommandOutcome;
}

/** Keeps a member's latest check. */
export class DataChecks {
  readonly #jobs: WorkGroup;
  #latest: Job | undefined;

  constructor(jobs: WorkGroup) {
    this.#jobs = jobs;
  }

  async poll(context: CommandContext, command: Command): Promise<CommandOutcome> {
    const job =
      this.#latest?.requestId === command.requestId ? this.#latest : start(this.#jobs, context, command);
    this.#latest = job.interruption === undefined ? job : undefined;
    return job.interruption ?? done({ ...job.result });
  }
}

function start(jobs: WorkGroup, { config }: CommandContext, { as, requestId, query }: Command): Job {
  const result: DataCheck = {
    state: 'running',
    message: 'validating the collections',
    collections: 0,
    documents: 0,
  };
  const job: Job = { requestId, result };
  // A pooled client would be closed as idle during a long command.
  const client = openClient(endpointOf(config), as);
  void jobs
    .run('data check', (signal) =>
      abortable(query === undefined ? validateAll(client, result) : count(client, query, result), signal),
    )
    .then(
      () => {
        result.state = 'succeeded';
      },
      (error: unknown) => {
        const refused = refusal(error);
        if (refused.class === 'transient') job.interruption = refused;
        result.state = 'failed';
        // validate calls a collection invalid if it cannot open its files.
        result.inconclusive = error instanceof MongoError || osErrorIn(refused.message).limit !== undefined;
        result.message = `${result.message}: ${withoutDocuments(refused.message)}`.slice(
          0,
          MAX_MESSAGE_LENGTH,
        );
      },
    )
    .finally(() => dropClient(client));
  void followProgress(client, result);
  return job;
}

/** `validate` has a progress meter, and a query yields regularly while it reads. */
async function followProgress(client: MongoClient, result: DataCheck): Promise<void> {
  const pipeline = [
    { $currentOp: { allUsers: true } },
    { $match: { 'command.comment': COMMENT } },
    { $project: { 'progress.done': 1, numYields: 1, shard: 1 } },
    { $sort: { shard: 1 } },
  ];
  let last = '[]';
  for (await sleep(PROGRESS_INTERVAL); result.state === 'running'; await sleep(PROGRESS_INTERVAL)) {
    const seen = await client
      .db('admin')
      .aggregate(pipeline)
      .toArray()
      .then(JSON.stringify, () => last);
    if (seen !== last) result.progress = (result.progress ?? 0) + 1;
    last = seen;
  }
}

async function validateAll(client: MongoClient, result: DataCheck): Promise<void> {
  for await (const listed of applicationCatalog(client)) {
    // An unknown kind is validated too, so that the drill fails if that is impossible.
    if (!storesDocuments(listed)) continue;
    const { db, name } = listed;
    result.message = `validating ${db}.${name}`;
    result.documents += validRecords(await client.db(db).command({ validate: name, comment: COMMENT }));
    result.collections++;
  }
}

/** Early patch releases report a document that fails its collection's validator as an error, with this log id. */
const FAILS_VALIDATOR = /\b5363500\b/;

const isIntact = ({ valid, errors = [] }: Document): boolean =>
  valid === true || (errors.length > 0 && errors.every((error: string) => FAILS_VALIDATOR.test(error)));

/** Throws unless the collection is valid. A router returns each shard's reply under `raw`. */
export function validRecords(reply: Document): number {
  const parts: readonly Document[] = Object.values(reply['raw'] ?? { reply });
  if (!parts.every(isIntact))
    throw new Error(
      parts.flatMap((part) => part['errors'] ?? []).join('; ') || 'the collection is not valid',
    );
  return parts.reduce<number>((sum, part) => sum + Number(part['nrecords']), 0);
}

async function count(
  client: MongoClient,
  { collection, filter }: NonNullable<Command['query']>,
  result: DataCheck,
): Promise<void> {
  result.message = `querying ${collection}`;
  const [db, name] = splitNamespace(collection);
  result.documents = await client
    .db(db)
    .collection(name)
    .countDocuments(BSON.EJSON.parse(filter, { relaxed: false }), { comment: COMMENT });
}
