/** Gives the target the TTLs and caps that it lacks until the cutover. The checkpoint has them, so no source is needed. */
import { randomUUID } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { inLanes } from '../base/lanes.ts';
import { digestOf } from '../collections/definition.ts';
import { RawDocument } from '../collections/rawDocument.ts';
import { isRouter } from './commands.ts';
import type { Deployment } from './context.ts';
import { readEntry } from './definer.ts';
import { MigrationFailure } from './failure.ts';
import { COLLECTION_LANES } from './limits.ts';
import { Checkpoint, type CollectionState } from './target/checkpoint.ts';
import { TargetRefusal } from './target/command.ts';
import { TargetWriter } from './target/writer.ts';

const hasSettings = ({ cutoverCommands = [] }: CollectionState): boolean => cutoverCommands.length > 0;

/** Sets the TTLs and caps, and reads them back. It may be repeated. */
export async function applyCutoverSettings(
  target: Deployment,
  writer: TargetWriter,
  states: readonly CollectionState[],
): Promise<void> {
  await inLanes(
    states.filter(hasSettings),
    COLLECTION_LANES,
    async ({ namespace, cutoverCommands = [], definition }) => {
      // Only a forced cutover meets a definition that was being changed. It may no longer have the index.
      const unlessChanging = (error: unknown): void => {
        if (definition !== undefined || !(error instanceof TargetRefusal)) throw error;
      };
      for (const bytes of cutoverCommands)
        await writer
          .define(namespace, Object.fromEntries(new RawDocument(bytes).fields()))
          .catch(unlessChanging);
      const found = await readEntry(target, namespace);
      if (definition !== undefined && (found === undefined || digestOf(found) !== definition))
        throw new MigrationFailure(
          'TargetRefused',
          `the target has not kept the TTL or the cap of ${namespace}`,
        );
    },
  );
}

/** After a cutover was given up, marks the collections with TTLs or caps, so that they lose them and are verified again. */
export async function undoCutoverSettings(checkpoint: Checkpoint): Promise<void> {
  await checkpoint.save({ result: undefined });
  const changed = (await checkpoint.loadCollections()).filter(hasSettings);
  const again = { definition: undefined, stage: 'copied', next: undefined, bytes: 0 } as const;
  await Promise.all(
    changed.map((state) => checkpoint.saveCollection(state.namespace, { ...state, ...again })),
  );
  await checkpoint.save({ hasCutoverSettings: false });
}

/**
 * Ends a migration whose source is lost, with the changes that the target has. Returns the collections that may be incomplete:
 * the feed omits them, or their copy or indexes were being renewed.
 * After an error that is no `MigrationFailure`, it may be called again.
 */
export async function finishWithoutSource(
  client: MongoClient,
  id: string,
  signal: AbortSignal = new AbortController().signal,
): Promise<readonly string[]> {
  const run = randomUUID();
  const checkpoint = new Checkpoint(client, { migration: id, runner: run, run, hasClaimed: false }, signal);
  await checkpoint.claim();
  try {
    if (!checkpoint.state.wasVerified)
      throw new MigrationFailure('VerificationFailed', 'the copy was never complete and verified');
    await checkpoint.save({ hasCutoverSettings: true });
    const states = await checkpoint.loadCollections();
    const target = { client, isRouter: await isRouter(client) };
    await applyCutoverSettings(target, new TargetWriter(client, checkpoint, signal), states);
    return states
      .filter(({ stage, definition }) => stage !== 'verified' || definition === undefined)
      .map(({ namespace }) => namespace);
  } finally {
    await checkpoint.release();
  }
}
