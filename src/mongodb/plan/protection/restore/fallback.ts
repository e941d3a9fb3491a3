/** Chooses the storage that a restore reads, if several have the same data. */
import { UNRELATED } from '../../../../protocol/restoreCause.ts';
import type { State } from '../../core/types.ts';
import { measuredReplay, preparationFailure, preparationOf } from './snapshots/preparation.ts';
import type { Preparation, RestoreRequest, SkippedSource } from './types.ts';

/** The sources that the members could not read. A lack of disk space is no fault of a source. */
function failedSources(preparation: Preparation | undefined): readonly SkippedSource[] {
  const { source, skipped = [] } = preparation?.request ?? {};
  const earlier = skipped.filter(({ cause }) => cause !== undefined);
  const failure = preparation && measuredReplay(preparation) === 0 && preparationFailure(preparation);
  if (!failure || !source) return earlier;
  const { message, cause = UNRELATED } = failure;
  return [...earlier, { backup: source.name, storage: source.storage, message, cause }];
}

/**
 * The first source that has not failed and whose storage passes its check. A preparation keeps its source until that fails, or
 * until its storage does and the data is not ready yet. After the last failure the request stays as it is, and is rejected.
 */
export function withChosenSource<Request extends RestoreRequest>(state: State, original: Request): Request {
  if (original.choices === undefined) return original;
  const { choices, ...request } = original;
  const preparation = preparationOf(state, request.uid);
  const failed = failedSources(preparation);
  const untried = choices.filter(({ storage }) => failed.every((each) => each.storage !== storage));
  const current = choices.find(({ backup }) => backup === preparation?.request.source?.name);
  const stays = current && untried.includes(current) && (preparation?.readyAt || !current.problem);
  const chosen = stays ? current : (untried.find(({ problem }) => !problem) ?? untried[0] ?? current);
  const passedOver = untried.flatMap(({ backup, storage, problem }) =>
    problem && backup !== chosen?.backup ? { backup, storage, message: problem } : [],
  );
  const skipped = chosen === current ? (preparation?.request.skipped ?? []) : [...failed, ...passedOver];
  return { ...request, ...chosen?.fields, skipped } as unknown as Request;
}
