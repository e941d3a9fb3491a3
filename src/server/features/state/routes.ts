import { randomUUID } from 'node:crypto';
import { STATE, type StateSchedule, type StateScheduleRequest } from '../../../api/state.ts';
import { notFound } from '../../../base/error.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { stateFolder } from './folder.ts';
import { COPY_KEYS, SCHEDULE_KEY, type StoredSchedule } from './schedule.ts';

export const stateRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(STATE, {
    readStateSchedule: () => read(deps),
    setStateSchedule: ({ body }) => set(deps, body).then(() => read(deps)),
    deleteStateSchedule: async () => {
      await find(deps);
      for (const key of [...COPY_KEYS, SCHEDULE_KEY]) await write(deps, key, undefined);
    },
  });

const present = ({ spec: { request, ...settings }, status }: StoredSchedule): StateSchedule => ({
  ...settings,
  pending: status?.request !== request,
  last: status?.last,
  failure: status?.failure,
});

const storedCopies = async ({ store }: ApiDeps): Promise<readonly StoredSchedule[]> =>
  (await Promise.all(COPY_KEYS.map((key) => store.get(key)))).filter((copy) => copy !== null);

async function read(deps: ApiDeps): Promise<StateSchedule> {
  const copies = (await storedCopies(deps)).map(present).map(({ every: _, keepDays: __, ...copy }) => copy);
  return { ...present(await find(deps)), ...(copies.length > 0 && { copies }) };
}

async function find({ store }: ApiDeps): Promise<StoredSchedule> {
  const schedule = await store.get(SCHEDULE_KEY);
  if (schedule !== null) return schedule;
  throw notFound('state backups are not scheduled', 'name a BackupStorage: belay state schedule STORAGE');
}

async function set(deps: ApiDeps, { copies: named, ...given }: StateScheduleRequest): Promise<void> {
  const { store } = deps;
  const asked = [...new Set(named)].map((storage) => ({ namespace: given.namespace, storage }));
  for (const destination of [given, ...asked]) await stateFolder(deps, destination);
  const wanted = named === undefined ? (await storedCopies(deps)).map(({ spec }) => spec) : asked;
  const copies = wanted.filter(
    ({ namespace, storage }) => namespace !== given.namespace || storage !== given.storage,
  );
  const old = await store.get(SCHEDULE_KEY);
  const { every = old?.spec.every ?? '1h', keepDays = old?.spec.keepDays ?? 14 } = given;
  const main = { ...given, every, keepDays, request: randomUUID() };
  const specs = [main, ...copies.map(({ namespace, storage }) => ({ ...main, namespace, storage }))];
  for (const [i, key] of [SCHEDULE_KEY, ...COPY_KEYS].entries()) await write(deps, key, specs[i]);
}

/** Creates or changes one schedule, or deletes it if there is no spec. */
async function write(
  { store }: ApiDeps,
  key: typeof SCHEDULE_KEY,
  spec: StoredSchedule['spec'] | undefined,
): Promise<void> {
  const exists = (await store.get(key)) !== null;
  if (exists) await store.update(key, spec === undefined ? { delete: true } : { spec });
  else if (spec !== undefined) await store.create({ ...key, spec });
}
