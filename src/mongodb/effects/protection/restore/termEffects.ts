/** Finds the election terms that running applications may have seen, and exceeds them. */

import { parseDirectory } from '../../../plan/core/backupDirectory.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { command } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { done, type Work } from '../../core/work.ts';
import { highestTermIn, listFolders } from '../backup/catalog/folders.ts';

export async function findEarlierTerm(
  work: Work,
  { storage, parent }: StepOf<'findEarlierTerm'>,
): Promise<Effect> {
  const start = `${parent}/${work.desired.name}-`;
  const ownFirst = parseDirectory(work.state.backupPrefix).first;
  const earlier = (await listFolders(work, storage, start)).filter(({ prefix }) => {
    const { first } = parseDirectory(prefix);
    // The directories of `orders-eu` also begin with `orders-`.
    return first !== ownFirst && !first.slice(start.length).includes('-');
  });
  return done({ term: highestTermIn(earlier) });
}

/** Every result but success counts as a failure, so that the attempts are bounded. The command is idempotent. */
export async function raiseTerm(work: Work, { via, term }: StepOf<'raiseTerm'>): Promise<Effect> {
  const { outcome } = await command(work, via, { kind: 'reopenReplicaSet', remove: [], epoch: term });
  if (outcome.kind === 'done') return { outcome };
  const code = outcome.kind === 'failed' ? outcome.code : 'NoAnswer';
  return { outcome: { kind: 'failed', code, message: outcome.message, retry: 'later' } };
}
