/** What the effects of a restore's stages share. */
import { asBelayError, check } from '../../../../base/error.ts';
import type { StorageTarget } from '../../../../protocol/storage.ts';
import type { PlannerInput } from '../../../plan/core/planner.ts';
import { withViews } from '../../../plan/core/planner.ts';
import type { ActiveRestore, RestoreSource, StageStep } from '../../../plan/protection/restore/types.ts';
import { commandAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import type { StepEffect, Work } from '../../core/work.ts';
import { CHECK_FAILED } from './settingsEffects.ts';

type StageEffect = (work: Work, via: string, restore: ActiveRestore) => Promise<Effect>;

export const NOT_RESTORABLE = 'BackupNotRestorable';

/** Every stage is idempotent, so errors and lost replies alike are retried until its time limit. */
export const stage =
  (effect: StageEffect): StepEffect<StageStep> =>
  async (work, { via }) => {
    const restore = work.state.restore?.active;
    check(restore !== undefined, 'restore', 'a restore step needs an active restore');
    const failed = (code: string, message: string): Effect => ({
      outcome: {
        kind: 'failed',
        code,
        message,
        retry: [NOT_RESTORABLE, CHECK_FAILED].includes(code) ? 'never' : 'later',
      },
    });
    try {
      const result = await effect(work, via, restore);
      const { outcome } = result;
      return outcome.kind === 'done'
        ? result
        : failed(outcome.kind === 'failed' ? outcome.code : 'NoAnswer', outcome.message);
    } catch (failure) {
      const { code, message } = asBelayError(failure);
      return failed(code, message);
    }
  };

export const setWriteBlock = (blocked: boolean): StepEffect<StageStep> =>
  stage((work, via) => commandAs(work, via, 'backup', (as) => ({ kind: 'setWriteBlock', as, blocked })));

export const inputOf = ({ state, desired, reading, clock }: Work): PlannerInput =>
  withViews({ state, desired, observed: reading, now: clock.now() });

export const sourceStorageOf = (work: Work, source: RestoreSource): Promise<StorageTarget> =>
  work.storages.resolve(source.namespace, source.storage, source.prefix);
