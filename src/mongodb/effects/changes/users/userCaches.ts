/** Routers cache users and roles for 30 seconds by default, so a change is followed by an invalidation. */
import { asBelayError } from '../../../../base/error.ts';
import type { CommandOutcome } from '../../../../protocol/goalConfig.ts';
import type { StepOutcome } from '../../../plan/core/decisions.ts';
import { views } from '../../../plan/core/interpret.ts';
import { runAs } from '../../core/commands.ts';
import { USER_ADMIN } from '../../core/systemUsers.ts';
import type { Work } from '../../core/work.ts';

/** An agent that predates `invalidateCache` does nothing and answers without `cacheInvalidated`. */
const invalidateUserCache = (work: Work, member: string): Promise<CommandOutcome> =>
  runAs(work, member, USER_ADMIN, (as) => ({
    kind: 'reconcileUsers',
    as,
    roles: [],
    users: [],
    drop: [],
    invalidateCache: true,
  }));

/** Invalidates the cache of every reachable router but `via`, which made the change. Returns the first failure. */
export async function invalidateRouterCaches(work: Work, via: string): Promise<StepOutcome | null> {
  const routers = views(work.state, work.reading).filter(
    ({ member, database }) => member.role === 'router' && member.name !== via && database !== null,
  );
  const failures = await Promise.all(
    routers.map(async ({ member }): Promise<StepOutcome | null> => {
      const cause = await invalidateUserCache(work, member.name).then(
        (answer) => (answer.kind === 'done' ? null : answer.message),
        (failure) => asBelayError(failure).message,
      );
      if (cause === null) return null;
      const message = `router ${member.name} has not refreshed its user cache: ${cause}`;
      return { kind: 'failed', code: 'LoginNotConfirmed', message, retry: 'later' };
    }),
  );
  return failures.find((failure) => failure !== null) ?? null;
}
