/** Sends every changing route of the REST API to a model in several situations. It fails if a loss was not listed, or not accepted. */

import { describe, expect, onTestFinished, test } from 'vitest';
import { urlOf } from '../src/api/client.ts';
import { routes } from '../src/api/route.ts';
import { kindsOf, refusedAmong } from '../src/base/losses.ts';
import type { Loss, LossKind } from '../src/base/lossKinds.ts';
import { SECOND } from '../src/base/units.ts';
import { keyOf } from '../src/engine/informer.ts';
import type { Endpoint } from '../src/server/http/route.ts';
import { route } from '../src/server/opsmanager/route.ts';
import { latestOfRunning } from '../src/server/opsmanager/storageContents.ts';
import { apiRoutes } from '../src/server/routes.ts';
import { type Situation, World } from './support/losses/world.ts';
import type { Histories } from './support/plan/histories.ts';
import { objectDocument } from './support/server/records.ts';
import { type Answer, orders } from './support/server/rig.ts';

const SEEDS = Number(process.env['BELAY_SEEDS'] ?? 1);

async function recoverAndWrite(histories: Histories): Promise<void> {
  await histories.recover();
  await histories.step(SECOND, true);
  await histories.settle({ retains: false });
}

const SITUATIONS: readonly Situation[] = [
  { name: 'healthy', uploads: 'work' },
  {
    name: 'protected, with a copy',
    uploads: 'work',
    spec: {
      deletionProtection: true,
      backup: { storage: 'main', recoveryWindow: '3d', copies: [{ storage: 'second' }] },
    },
  },
  { name: 'failing uploads', uploads: 'fail' },
  { name: 'a silent host', uploads: 'silent' },
  {
    name: 'just after a restore',
    uploads: 'work',
    canUndo: true,
    history: (histories, pick) => {
      const { backup, time } = pick(histories.offered);
      return histories.restore(backup, time);
    },
  },
  {
    name: 'after two recoveries',
    uploads: 'work',
    history: (histories) => recoverAndWrite(histories).then(() => recoverAndWrite(histories)),
  },
];

interface Sample {
  readonly name?: string | undefined;
  readonly query?: Record<string, string | boolean>;
  readonly body?: unknown;
  /** What the request is for, or says in so many words. */
  readonly purpose?: readonly LossKind[];
  readonly wantsLatest?: boolean;
  /** It must succeed without acceptLoss while uploads work. */
  readonly isOrdinary?: boolean;
}

const OF_ORDERS = { mongodbResourceRef: { name: 'orders' } };
const restore = (spec = {}) => objectDocument('Restore', 'again', { ...OF_ORDERS, ...spec });
const clone = (dataSource: object) => orders({ dataSource }, { name: 'copy' });

/** New specs for the database: its own file, an older one, and some that say what they give up. */
function changes({ file }: World): readonly Sample[] {
  const spec = file['spec'] as { backup: object };
  const withBackup = (fields: object) => orders({ ...spec, backup: { ...spec.backup, ...fields } });
  return [
    { body: file, isOrdinary: true },
    { body: orders() },
    { body: orders({ backup: spec.backup }) },
    { body: orders({ ...spec, deletionProtection: false }), purpose: ['protection'], isOrdinary: true },
    { body: withBackup({ enabled: false }), purpose: ['protection'] },
    { body: withBackup({ copies: undefined }) },
    { body: withBackup({ recoveryWindow: undefined, copies: undefined, schedules: [] }) },
    { body: withBackup({ recoveryWindow: '1h' }) },
    {
      body: withBackup({ recoveryWindow: '1h' }),
      query: { deleteBackups: true },
      purpose: ['backups', 'restorable-times'],
    },
  ];
}

const restores = (): readonly Sample[] => [
  { name: 'again', body: restore(), purpose: ['data'], wantsLatest: true, isOrdinary: true },
];
const clones = (): readonly Sample[] => [
  { name: 'copy', body: clone({ database: 'orders' }), wantsLatest: true, isOrdinary: true },
];
const hostLoss = (): readonly Sample[] => [
  { name: 'h1', body: objectDocument('Host', 'h1', { lost: true }), purpose: ['data'] },
];

/** By the id of the route. A route that declares a loss needs an entry. Any other gets one request for each object. */
const SAMPLES: Readonly<Record<string, (world: World) => readonly Sample[]>> = {
  apply: (world) => [...changes(world), ...restores(), ...clones()],
  createMongoDB: clones,
  replaceMongoDB: (world) => [...changes(world), ...clones()],
  patchMongoDB: () =>
    [
      { backup: null },
      { deletionProtection: null },
      { backup: { copies: null } },
      { backup: { recoveryWindow: '1h' } },
    ].map((spec) => ({ body: { spec } })),
  deleteMongoDB: ({ situation }) => [
    { purpose: ['data', 'undo'], isOrdinary: situation.spec === undefined },
    { purpose: ['data', 'undo'], query: { keepBackups: true } },
    { purpose: ['data', 'undo', 'backups', 'writes'], query: { deleteBackups: true } },
    { query: { keepVolumes: true } },
  ],
  deleteBackup: ({ histories }) =>
    histories.backups.flatMap(({ metadata: { name } }): readonly Sample[] => [
      { name, purpose: ['backups'] },
      { name, query: { keepBackups: true } },
    ]),
  createRestore: restores,
  replaceRestore: restores,
  patchRestore: () => [{ name: 'rewind', body: { spec: { keepFor: '0s' } } }],
  deleteRestore: () => [
    { name: 'rewind' },
    { name: 'rewind', query: { discardUndo: true }, purpose: ['undo'] },
  ],
  chooseRestoreTarget: () => [
    { body: { database: 'orders' }, purpose: ['data'], wantsLatest: true, isOrdinary: true },
  ],
  createOperation: () => [
    { body: { spec: { ...OF_ORDERS, type: 'RaiseFCV' } }, purpose: ['way-back'] },
    {
      body: { spec: { ...OF_ORDERS, type: 'ForceReconfig', acknowledge: 'LoseUnreplicatedWrites' } },
      purpose: ['writes'],
    },
    { body: { spec: { ...OF_ORDERS, type: 'Suspend' } } },
  ],
  recoverDatabase: () => [{ name: 'main', body: { database: 'orders' } }],
  ...Object.fromEntries(
    ['createHost', 'replaceHost', 'replaceHostByName', 'patchHost', 'patchHostByName'].map((id) => [
      id,
      hostLoss,
    ]),
  ),
};

const OBJECTS: Readonly<Record<string, string>> = {
  backupstorages: 'main',
  secrets: 'key',
  restores: 'rewind',
};

/** A request without input, for the object of the path's kind. */
const plainSample = ({ path }: Endpoint, { histories }: World): Sample => {
  const plural = /(\w+)\/\{name\}/.exec(path)?.[1] ?? '';
  return { name: plural === 'backups' ? histories.backups[0]?.metadata.name : OBJECTS[plural], body: {} };
};

/** Returns the kinds that the request has lost. */
async function attempt(
  world: World,
  route: Endpoint,
  sample: Sample,
  accepted: readonly LossKind[] = [],
): Promise<readonly LossKind[]> {
  const { name = 'orders', body, purpose = [], wantsLatest = false } = sample;
  const label = `${route.id} ${JSON.stringify(sample)}, accepting [${accepted}]`;
  const send = (more: object): Promise<Answer> => {
    const query = { ...sample.query, acceptLoss: accepted.join() || undefined, ...more };
    const type = route.method === 'PATCH' ? 'application/merge-patch+json' : undefined;
    return world.api.call(
      route.method,
      urlOf(route.route, { params: { ns: 'default', name, id: 'x' }, query }),
      {
        ...(route.body && { body }),
        ...(type && { type }),
      },
    );
  };
  const isChoice = route.id === 'chooseRestoreTarget';
  let [listed, answer]: [readonly Loss[], Answer?] = [[]];
  const lost = await world.perform(async () => {
    if (route.query?.['dryRun'])
      listed = (await send({ dryRun: isChoice ? 'validate' : 'plan' })).body?.losses ?? [];
    answer = await send({});
    if (!isChoice || answer.body.target === undefined) return;
    // As the command line and the console do.
    const next = (query: string) =>
      world.api.call('POST', `/api/v1/apply${query}`, { body: restore(answer?.body.target) });
    listed = [...listed, ...(await next('?dryRun=plan')).body.losses];
    await next('');
  }, wantsLatest);
  const { status = 0, text = '', body: reply } = answer ?? ({} as Partial<Answer>);

  const allTimes = [...lost.times, ...lost.ownTimes];
  const kinds = [...lost.kinds, ...(allTimes.length > 0 ? (['restorable-times'] as const) : [])];
  expect(kindsOf(listed), `not listed: ${label}`).toEqual(expect.arrayContaining(kinds));
  const periods = listed.flatMap(({ times = [] }) => times);
  const isListed = (time: number) =>
    periods.some(({ from, to }) => Date.parse(from) < time && time <= Date.parse(to));
  expect(
    allTimes.filter((time) => !isListed(time)),
    `times not listed: ${label}`,
  ).toEqual([]);
  const beyondOwn = kinds.filter((kind) => kind !== 'restorable-times' || lost.times.length > 0);
  expect([...purpose, ...accepted], `not accepted: ${label}`).toEqual(expect.arrayContaining(beyondOwn));
  expect([...(route.loses ?? []), ...(isChoice ? ['data'] : [])], `not declared: ${label}`).toEqual(
    expect.arrayContaining([...kindsOf(listed)]),
  );
  if (sample.isOrdinary && world.situation.uploads === 'work')
    expect(status, `${label}: ${text}`).toBeLessThan(300);

  const refused = kindsOf(refusedAmong(reply?.losses));
  expect(refused, `the plan and the refusal differ: ${label}`).toEqual(kindsOf(refusedAmong(listed)));
  if (refused.length === 0) return kinds;
  expect(accepted, `a dead end: ${label}`).toEqual([]);
  return attempt(world, route, sample, refused);
}

const lostSomewhere = new Set<LossKind>();

describe.each(Array.from({ length: SEEDS }, (_, seed) => seed))('seed %i', (seed) => {
  test.each(SITUATIONS)(
    'S17 $name: a request loses only what it lists and the user accepts',
    async (situation) => {
      const world = new World(situation, seed);
      await world.open();
      onTestFinished(() => world.api.close());
      for (const route of apiRoutes(world.api.deps, () => '').filter(({ method }) => method !== 'GET')) {
        const samples = SAMPLES[route.id]?.(world);
        if (route.loses?.length)
          expect(samples, `${route.id} declares losses, but has no sample`).toBeDefined();
        for (const sample of samples ?? [plainSample(route, world)])
          for (const kind of await attempt(world, route, sample)) lostSomewhere.add(kind);
      }
    },
  );
});

test('the model has seen the losses', () => {
  expect([...lostSomewhere]).toEqual(
    expect.arrayContaining(['data', 'writes', 'restorable-times', 'backups', 'undo', 'protection']),
  );
});

test("the operator's data source from a storage has the last writes of a running source, or is refused", async () => {
  const resolve = async (uploads: Situation['uploads'], query = {}) => {
    const world = new World({ name: '', uploads }, 0);
    await world.open();
    onTestFinished(() => world.api.close());
    const { deps, store } = world.api;
    const existing = await store.get(keyOf(world.histories.backups.at(-1)!));
    const target = await latestOfRunning({ deps, query, project: {} } as never, { existing } as never);
    return target?.oplogPosition === existing?.status?.latest?.position ? 'archived before' : 'uploaded';
  };
  expect(await resolve('work')).toBe('uploaded');
  await expect(resolve('fail')).rejects.toMatchObject({ status: 409, losses: [{ kind: 'writes' }] });
  expect(await resolve('fail', { acceptLoss: 'writes' })).toBe('archived before');
});

test('a changing route without its losses does not compile', () => {
  const declared = { route: 'POST things', summary: '', role: 'admin', responses: {} } as const;
  // @ts-expect-error
  routes('Thing', { declared });
  // @ts-expect-error
  route({ method: 'POST' }, '/things', 'createThing', () => {});
  expect(routes('Thing', { declared: { ...declared, loses: [] } }).declared.loses).toEqual([]);
});
