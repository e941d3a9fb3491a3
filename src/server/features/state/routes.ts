import { randomUUID } from 'node:crypto';
import { STATE, type StateSchedule, type StateScheduleRequest } from '../../../api/state.ts';
import { notFound } from '../../../base/error.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { stateFolder } from './folder.ts';
import { SCHEDULE_KEY, type StoredSchedule } from './schedule.ts';

export const stateRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(STATE, {
    readStateSchedule: async () => present(await find(deps)),
    setStateSchedule: async ({ body }) => present(await set(deps, body)),
    deleteStateSchedule: async () => {
      await find(deps);
      await deps.store.update(SCHEDULE_KEY, { delete: true });
    },
  });

const present = ({ spec: { request, ...settings }, status }: StoredSchedule): StateSchedule => ({
  ...settings,
  pending: status?.request !== request,
  last: status?.last,
  failure: status?.failure,
});

async function find({ store }: ApiDeps): Promise<StoredSchedule> {
  const schedule = await store.get(SCHEDULE_KEY);
  if (schedule !== null) return schedule;
  throw notFound('state backups are not scheduled', 'name a BackupStorage: belay state schedule STORAGE');
}

async function set(deps: ApiDeps, given: StateScheduleRequest): Promise<StoredSchedule> {
  const { store } = deps;
  await stateFolder(deps, given);
  const old = await store.get(SCHEDULE_KEY);
  const spec = { every: '1h', keepDays: 14, ...old?.spec, ...given, request: randomUUID() };
  return (old && (await store.update(SCHEDULE_KEY, { spec }))) ?? store.create({ ...SCHEDULE_KEY, spec });
}
