/**
 * Tries each distinct definition on an empty collection of the target, with the settings that are held back until the cutover.
 * A refusal then appears before the copy instead of after it, or in the downtime.
 */

import { inLanes } from '../base/lanes.ts';
import type { Millis } from '../base/units.ts';
import { type Definition, definitionDifferences } from '../collections/definition.ts';
import { splitNamespace } from '../collections/namespace.ts';
import { codeOf } from '../driver/command.ts';
import { isTemporaryCode } from '../driver/errorCodes.ts';
import { LISTED_NAMES } from '../protocol/migrationProgress.ts';
import { beforeCutover, changeCommands, creationCommands, cutoverCommands } from './catalog/changes.ts';
import { TRIAL_DATABASE } from './catalog/databases.ts';
import { patternsIn } from './catalog/patterns.ts';
import { readEntry } from './catalog/read.ts';
import type { Collection } from './collection.ts';
import { run } from './commands.ts';
import type { Context } from './context.ts';
import { messageOf } from './errors.ts';
import { describeDifference, MigrationFailure } from './failure.ts';
import { COLLECTION_LANES } from './limits.ts';
import { TargetRefusal } from './target/command.ts';

const isPlain = ({ options, indexes }: Definition): boolean => options.size + indexes.size === 0;

const trialNamespace = (digest: string): string => `${TRIAL_DATABASE}.${digest}`;

export class Trials {
  readonly #context: Context;
  /** By digest, why the target refuses a definition; null if it accepts it. The texts name the trial's collection. */
  readonly #results = new Map<string, string | null>();

  constructor(context: Context) {
    this.#context = context;
  }

  #hasPassed({ described, isDefined }: Collection): boolean {
    return isDefined || isPlain(described.wanted) || this.#results.get(described.digest) === null;
  }

  /** The server accepts a validator with a wrong pattern in `$regexMatch`, and then refuses each write. */
  async #patternError({ namespace, options }: Definition): Promise<string | null> {
    const filter = options.get('validator');
    if (patternsIn(filter).length === 0) return null;
    const [db, find] = splitNamespace(namespace);
    return run(this.#context.target.client, { find, filter }, db).then(
      () => null,
      (error: unknown) =>
        codeOf(error) === null || isTemporaryCode(codeOf(error)) ? Promise.reject(error) : messageOf(error),
    );
  }

  async #refusalOf(wanted: Definition): Promise<string | null> {
    const { writer, target } = this.#context;
    const { namespace } = wanted;
    const before = beforeCutover(wanted);
    try {
      for (const command of creationCommands(before)) await writer.define(namespace, command);
      const created = (await readEntry(target, namespace)) ?? before;
      for (const command of [...changeCommands(created, before), ...cutoverCommands(wanted)])
        await writer.define(namespace, command);
    } catch (error) {
      if (error instanceof TargetRefusal) return error.message;
      throw error;
    }
    const patternError = await this.#patternError(wanted);
    if (patternError !== null) return `the target cannot use the validator of ${namespace}: ${patternError}`;
    const differences = definitionDifferences(wanted, await readEntry(target, namespace));
    return differences.length === 0
      ? null
      : `on the target, ${differences.map(describeDifference).join(', ')}`;
  }

  /** Returns whether every definition has passed. Once all have been tried, it fails with all refusals. */
  async run(deadline: Millis): Promise<boolean> {
    const { collections, writer, advance } = this.#context;
    const open = [...collections.values()].filter((each) => !this.#hasPassed(each));
    const definitions = new Map(open.map(({ described }) => [described.digest, described.wanted]));
    const untried = [...definitions].filter(([digest]) => !this.#results.has(digest));
    if (untried.length > 0) {
      await writer.dropDatabase(TRIAL_DATABASE);
      await inLanes(untried, COLLECTION_LANES, async ([digest, wanted]) => {
        if (performance.now() > deadline) return;
        const trial = { ...wanted, namespace: trialNamespace(digest), shardKey: undefined };
        this.#results.set(digest, await this.#refusalOf(trial));
        advance();
      });
      await writer.dropDatabase(TRIAL_DATABASE);
    }
    if (untried.some(([digest]) => !this.#results.has(digest))) return false;
    const refusals = open.flatMap(
      ({ namespace, described: { digest } }) =>
        this.#results.get(digest)?.replaceAll(trialNamespace(digest), namespace) ?? [],
    );
    if (refusals.length === 0) return true;
    const rest = refusals.length > LISTED_NAMES ? [`and ${refusals.length - LISTED_NAMES} more`] : [];
    throw new MigrationFailure('TargetRefused', [...refusals.slice(0, LISTED_NAMES), ...rest].join('; '));
  }
}
