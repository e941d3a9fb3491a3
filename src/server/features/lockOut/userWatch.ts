/** Looks for undeclared users in each database, which the status then reports. */

import { waitingPeriod } from '../../../base/periods.ts';
import { hash } from '../../../base/rng.ts';
import { HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { TaskRun } from '../../../engine/tasks.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import {
  type UndeclaredUser,
  withNewAdministrators,
} from '../../../mongodb/plan/changes/users/undeclared.ts';
import { withholdsUsers } from '../../../mongodb/plan/core/activity/restore.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';
import { abortable } from '../../../system/clock.ts';
import type { ApiDeps } from '../../deps.ts';
import { serversOf } from '../connections/logOut.ts';
import { readUsers } from './users.ts';

interface Deps extends Pick<ApiDeps, 'store' | 'agents' | 'clock'> {
  readonly engine: Pick<Engine, 'tasks'>;
}

const INTERVAL: Millis = waitingPeriod(MINUTE);
const READS_PER_HOST = 4;
/** Administrators are all kept, so that none is new twice. */
const MAX_OTHER_USERS = 20;

/** Adds the task that watches the users. Call it before the engine opens. */
export function watchUsers(deps: Deps): void {
  deps.engine.tasks.add({
    name: 'users',
    kind: 'MongoDB',
    firstRunAt: ({ metadata }) => deps.clock.now() + INTERVAL - (hash(metadata.uid) % (INTERVAL / 2)),
    run: async (run) => {
      const { object, takeSlot } = run;
      const host = serversOf(object)[0]?.host;
      if (host !== undefined && !isWatched(object) && !isBackupsOnlySpec(object.spec)) {
        if (!takeSlot(host, READS_PER_HOST)) return null;
        await check(deps, run);
      }
      return deps.clock.now() + INTERVAL;
    },
  });
}

/** A database that has just been created without data has no users that came with the data, even at the first check. */
const beganEmpty = ({ metadata }: StoredObject, state: State, now: Millis): boolean =>
  now - Date.parse(metadata.creationTimestamp) < HOUR &&
  [state.adoption, state.restore?.dataSource, state.clients?.recovered].every(
    (origin) => origin === undefined,
  );

async function check(deps: Deps, { object, signal, save }: TaskRun<'MongoDB'>): Promise<void> {
  const { state, users, missing } = await abortable(readUsers(deps, object), signal);
  const now = deps.clock.now();
  const isEmptyAtFirst = object.spec.dataSource === undefined && beganEmpty(object, state, now);
  const before = object.results?.undeclaredUsers ?? (isEmptyAtFirst ? [] : undefined);
  // A restore has users of its own, and the first check must see all that came with the data.
  if (withholdsUsers(state) || (before === undefined && (missing.length > 0 || state.phase !== 'running')))
    return;
  const found: readonly UndeclaredUser[] = [
    ...users
      .filter(({ origin }) => origin === 'undeclared')
      .map(({ db, user, shard, administrative, disabled }) => ({
        name: `${db}.${user}`,
        ...(shard !== undefined && { shard }),
        isAdministrator: administrative && !disabled,
      })),
    ...(before ?? []).filter(({ shard }) => missing.some((set) => set.shard === shard)),
  ];
  const kept = [
    ...found.filter(({ isAdministrator }) => isAdministrator),
    ...found.filter(({ isAdministrator }) => !isAdministrator).slice(0, MAX_OTHER_USERS),
  ];
  await save({ undeclaredUsers: withNewAdministrators(kept, before, now) });
}
