/** Gives the target the TTLs and caps that it lacks until the cutover. The checkpoint has them, so no source is needed. */
import { randomUUID } from 'node:crypto';
import { hasCode } from '../base/error.ts';
import { inLanes } from '../base/lanes.ts';
import { digestOf } from '../collections/definition.ts';
import { RawDocument } from '../collections/rawDocument.ts';
import { readEntry } from './catalog/read.ts';
import { isRouter } from './commands.ts';
import type { Deployment } from './context.ts';
import { MigrationFailure } from './failure.ts';
import type { FeedPosition } from './feed/types.ts';
import { CATALOG_LANES } from './limits.ts';
import { Checkpoint, type CollectionState } from './target/checkpoint.ts';
import { TargetRefusal } from './target/command.ts';
import { TargetWriter } from './target/writer.ts';
import type { MigrationInput } from './types.ts';

const hasSettings = ({ cutoverCommands = [] }: CollectionState): boolean => cutoverCommands.length > 0;

async function applySettings(
  target: Deployment,
  writer: TargetWriter,
  state: CollectionState,
): Promise<void> {
  const { namespace, cutoverCommands = [], definition } = state;
  const refusals: unknown[] = [];
  for (const bytes of cutoverCommands)
    await writer
      .define(namespace, Object.fromEntries(new RawDocument(bytes).fields()))
      .catch((error: unknown) =>
        error instanceof TargetRefusal ? refusals.push(error) : Promise.reject(error),
      );
  if (refusals.length > 0) throw refusals[0];
  const found = await readEntry(target, namespace);
  if (found === undefined || digestOf(found) !== definition)
    throw new MigrationFailure('TargetRefused', `the target has not kept the TTL or the cap of ${namespace}`);
}

/** Sets the TTLs and caps, and reads them back. Returns the collections that refuse them. It may be repeated. */
export async function applyCutoverSettings(
  target: Deployment,
  writer: TargetWriter,
  states: readonly CollectionState[],
): Promise<readonly { readonly namespace: string; readonly error: unknown }[]> {
  const refusals: { namespace: string; error: unknown }[] = [];
  await inLanes(states.filter(hasSettings), 2 * CATALOG_LANES, (state) =>
    applySettings(target, writer, state).catch((error: unknown) => {
      if (!hasCode(error, 'TargetRefused')) throw error;
      refusals.push({ namespace: state.namespace, error });
    }),
  );
  return refusals;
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

export interface ForcedResult {
  /** The collections that the feed omits, whose copy or indexes were being renewed, or that refuse their TTL or cap. */
  readonly incomplete: readonly string[];
  /** The target lacks the changes after it. */
  readonly position: FeedPosition | undefined;
}

/** Ends a migration with the changes that the target has. After an error that is no `MigrationFailure`, it may be called again. */
export async function finishWithoutSource({
  id,
  runner,
  target: client,
  signal,
}: Pick<MigrationInput, 'id' | 'runner' | 'target' | 'signal'>): Promise<ForcedResult> {
  const checkpoint = new Checkpoint(
    client,
    { migration: id, runner, run: randomUUID(), hasClaimed: false },
    signal,
  );
  await checkpoint.claim();
  try {
    if (!checkpoint.state.wasVerified)
      throw new MigrationFailure('VerificationFailed', 'the copy was never complete and verified');
    await checkpoint.save({ hasCutoverSettings: true });
    const states = await checkpoint.loadCollections();
    const target = { client, isRouter: await isRouter(client) };
    const refusals = await applyCutoverSettings(target, new TargetWriter(client, checkpoint, signal), states);
    const unfinished = states.filter(
      ({ stage, definition }) => stage !== 'verified' || definition === undefined,
    );
    const incomplete = new Set([...unfinished, ...refusals].map(({ namespace }) => namespace));
    return { incomplete: [...incomplete], position: checkpoint.state.position };
  } finally {
    await checkpoint.release();
  }
}
