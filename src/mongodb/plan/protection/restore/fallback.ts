/** Chooses the storage that a restore reads, if several have the same data. */
import { UNRELATED } from '../../../../protocol/restoreCause.ts';
import type { State } from '../../core/types.ts';
import { sourceProblem } from './checks.ts';
import { measuredReplay, preparationFailure, preparationOf } from './snapshots/preparation.ts';
import type { RestoreRequest, SkippedSource, SourceChoice, SourceStatus } from './types.ts';

/** The source that the members were last told to read. */
interface SourceInUse extends SourceStatus {
  /** The sources that they could not read. */
  readonly failed: readonly SkippedSource[];
  /** The members continue with this source, even if it now has a problem. */
  readonly isKept?: boolean;
}

/**
 * The first source that has not failed, that reaches the requested time, and whose storage passes its check. The source in use
 * comes first. After the last failure the request stays as it is, and is rejected.
 */
export function withChosenSource<Request extends RestoreRequest>(
  original: Request,
  inUse: SourceInUse = { failed: [] },
): Request {
  if (original.choices === undefined) return original;
  const { choices, ...request } = original;
  const refusalOf = ({ fields }: SourceChoice): string | null => sourceProblem({ ...original, ...fields });
  const problemOf = (choice: SourceChoice): string | undefined => refusalOf(choice) ?? choice.problem;
  const untried = choices.filter(({ storage }) => inUse.failed.every((each) => each.storage !== storage));
  const current = choices.find(({ backup }) => backup === inUse.backup);
  const stays = current && untried.includes(current) && (inUse.isKept || !problemOf(current));
  const best = untried.find((each) => !problemOf(each)) ?? untried.find((each) => !refusalOf(each));
  const chosen = stays ? current : (best ?? current ?? untried[0]);
  const passedOver = untried.flatMap((each) => {
    const message = each === chosen ? undefined : problemOf(each);
    return message ? { backup: each.backup, storage: each.storage, message } : [];
  });
  const skipped = chosen === current ? (inUse.skipped ?? []) : [...inUse.failed, ...passedOver];
  return { ...request, ...chosen?.fields, skipped } as unknown as Request;
}

/** The source of a full restore's preparation. Once its data is ready, the storage is no longer needed. */
export function preparedSource(state: State, request: RestoreRequest): SourceInUse {
  const preparation = preparationOf(state, request.uid);
  const { source, skipped = [] } = preparation?.request ?? {};
  if (!preparation || !source) return { failed: [] };
  const { name: backup, storage } = source;
  const failed = skipped.filter(({ cause }) => cause !== undefined);
  // A lack of disk space is no fault of a source.
  const failure = measuredReplay(preparation) === 0 && preparationFailure(preparation);
  // Nor is a failed transform, which would fail on the same data from any storage.
  if (failure && failure.cause?.code !== 'TransformFailed')
    failed.push({ backup, storage, message: failure.message, cause: failure.cause ?? UNRELATED });
  const fields = request.choices?.find((choice) => choice.backup === backup)?.fields;
  const isKept = Boolean(preparation.readyAt) && sourceProblem({ ...request, ...fields }) === null;
  return { backup, skipped, failed, isKept };
}
