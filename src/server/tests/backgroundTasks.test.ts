import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { makeTaskRig, type TaskRig } from '../../../test/support/server/tasks.ts';
import { pause } from '../../base/clock.ts';
import { GIB, HOUR, MINUTE, SECOND } from '../../base/units.ts';
import type { AgentChange, MemberRef } from '../../channel/agents.ts';
import type { Engine } from '../../engine/engine.ts';
import { keyOf } from '../../engine/informer.ts';
import { listAll } from '../../engine/listAll.ts';
import type { NewObject, ObjectKey, StoredObject } from '../../engine/store.ts';
import { EMPTY_CATALOG } from '../../model/mongodb/buildCatalog.ts';
import { signsOf } from '../../mongodb/plan/protection/recovery/taskResults.ts';
import { storageLocation } from '../../protocol/storage.ts';
import type { StorageCommand } from '../../protocol/storageCommands.ts';
import { CaRotation } from '../auth/caRotation.ts';
import type { Core } from '../composition/core.ts';
import { OutdatedStatuses } from '../core/outdated.ts';
import { Releases } from '../core/releases.ts';
import { reloadFiles } from '../core/reloadFiles.ts';
import { readBackupsBack } from '../features/backups/readBack.ts';
import { scheduleDrills } from '../features/drills/schedule.ts';
import { watchDisks } from '../features/history/diskWatch.ts';
import { watchUsers } from '../features/lockOut/userWatch.ts';
import { Pods } from '../features/pods/pods.ts';
import { PROJECT_LABEL } from '../features/projects/projects.ts';
import { collectIndexUse } from '../features/queries/useCollector.ts';
import { cleanEarlierRecords } from '../features/recovery/earlierRecords.ts';
import { watchOriginals } from '../features/recovery/originalWatch.ts';
import { keepRecords } from '../features/recovery/recordKeeper.ts';
import { SCHEDULE_KIND } from '../features/state/schedule.ts';
import { scheduleStateBackups } from '../stateScheduler.ts';

interface Case {
  readonly task: string;
  readonly add: (deps: never) => unknown;
  /** Makes the task due for a database. */
  prepare(rig: TaskRig, name: string): Promise<unknown>;
  /** Routes the task's reads through `rig.read`. */
  answer(rig: TaskRig): void;
  hasFinding(rig: TaskRig, name: string): Promise<boolean>;
  /** The finding is an alert or a warning, which a healthy read ends. */
  readonly isAlert?: true;
}

const objectOf = (rig: TaskRig, kind: string, name: string): Promise<StoredObject | null> =>
  rig.store.get({ kind, namespace: 'default', name });
const nameIn = (text: string): string => /db\d/.exec(text)?.[0] ?? '';

function onStorage(rig: TaskRig, reply: (isFaulty: boolean, command: StorageCommand) => object): void {
  const storage = async (_: string, command: StorageCommand) => ({
    ...{ ok: true, found: [] },
    ...reply(await rig.read(nameIn(storageLocation(command.storage))), command),
  });
  Object.assign(rig.agents, { storage });
}

function onMonitor(rig: TaskRig, reply: (isFaulty: boolean) => object): void {
  const monitor = async (_: string, { serviceId }: MemberRef) => {
    const isOwner = ({ status }: StoredObject<'MongoDB'>) =>
      status?.members?.some((each) => each.serviceId === serviceId);
    return reply(await rig.read((await listAll(rig.store, 'MongoDB')).find(isOwner)!.metadata.name));
  };
  Object.assign(rig.agents, { monitor });
}

const READING = { after: '', readBytes: 0, remainingBytes: 0, totalBytes: 1, restored: [], keyFiles: {} };
const DAMAGE = [{ key: 'pack', kind: 'damaged', message: 'its hash is wrong' }];
const INTRUDER = { user: 'intruder', db: 'admin', roles: [], administrative: true, disabled: false };
const INDEX = {
  ...{ namespace: 'shop.orders', name: '_id_', key: [['_id', 1]], collation: null, accesses: 1, since: 0 },
  ...{ unique: false, expires: false, partial: false, hidden: false, building: false },
  history: { observedSince: 0, usedAt: 1, hinted: false },
};

const CASES: readonly Case[] = [
  {
    task: 'read-back',
    add: readBackupsBack,
    prepare: (rig, name) => rig.backUp(name, 'main'),
    answer: (rig) =>
      onStorage(rig, (isFaulty) => ({ readBack: { ...READING, faults: isFaulty ? DAMAGE : [] } })),
    hasFinding: async (rig, name) =>
      (await objectOf(rig, 'Backup', name))?.results?.readBack?.faults.length === 1,
    isAlert: true,
  },
  {
    task: 'record',
    add: keepRecords,
    prepare: (rig, name) => rig.backUp(name, 'main'),
    answer: (rig) => {
      const files = new Map<string, string>();
      const snapshot = { type: 'snapshot' };
      onStorage(rig, (isFaulty, command) => {
        const location = storageLocation(command.storage);
        if (command.kind === 'record' && command.data) files.set(location, command.data);
        const stored = { record: files.get(location), found: [{ backups: [snapshot] }] };
        return isFaulty ? { ok: false, code: 'StorageUnavailable', message: 'access denied' } : stored;
      });
    },
    hasFinding: async (rig, name) =>
      (await rig.database(name)).results?.['record/main']?.failure !== undefined,
    isAlert: true,
  },
  {
    task: 'earlier records',
    add: cleanEarlierRecords,
    prepare: async (rig, name) => {
      const storage = await rig.backUp(name, name);
      const database = await rig.database(name);
      await rig.store.update(keyOf(database), { spec: { ...database.spec, paused: true } });
      await rig.store.commit({
        results: [{ key: keyOf(storage), uid: storage.metadata.uid, value: { earlierRecords: {} } }],
      });
    },
    answer: (rig) => onStorage(rig, (isFaulty) => (isFaulty ? { record: 'AAAA' } : {})),
    hasFinding: async (rig, name) =>
      Object.values((await objectOf(rig, 'BackupStorage', name))?.results?.earlierRecords ?? {}).includes(
        'unreadable',
      ),
    isAlert: true,
  },
  {
    task: 'original',
    add: watchOriginals,
    prepare: async (rig, name) => {
      await rig.backUp(name, 'main');
      await rig.changeState(name, {
        clients: { recovered: { original: { storage: 'main', directory: name } } },
      });
    },
    answer: (rig) => {
      const start = rig.clock.now();
      onStorage(rig, (isFaulty) => {
        const at = isFaulty ? rig.clock.now() : start;
        const times = { startedAt: at, finishedAt: at, restoreTo: at };
        const backup = { name: 'one', type: 'logical', state: 'succeeded', replicaSets: [], ...times };
        return { found: [{ prefix: '', ranges: [], backups: [backup] }] };
      });
    },
    hasFinding: async (rig, name) => signsOf((await rig.database(name)).results?.original).length > 0,
    isAlert: true,
  },
  {
    task: 'disks',
    add: (deps) => watchDisks(deps, false),
    prepare: async () => {},
    answer: (rig) => {
      onMonitor(rig, () => ({
        usage: { dataBytes: 1, keptBytes: 0, workBytes: 0, otherBytes: 0, collections: [] },
      }));
      const member = () => {
        const condition = rig.conditions.get('db0');
        const volume = { freeBytes: condition === 'healthy' ? GIB : 1, totalBytes: GIB };
        return condition === 'failing' ? null : { facts: { volume } };
      };
      Object.assign(rig.agents, { member });
    },
    hasFinding: async (rig, name) => Boolean((await rig.database(name)).results?.disks?.usage),
    isAlert: true,
  },
  {
    task: 'index use',
    add: collectIndexUse,
    prepare: async () => {},
    answer: (rig) => onMonitor(rig, () => ({ indexes: [INDEX], next: null })),
    hasFinding: async (rig, name) =>
      (await rig.store.loadState(`index-use/${(await rig.database(name)).metadata.uid}`)) !== null,
  },
  {
    task: 'users',
    add: watchUsers,
    prepare: async () => {},
    answer: (rig) => {
      onMonitor(rig, (isFaulty) => ({ users: isFaulty ? [INTRUDER] : [], omitted: 0 }));
      Object.assign(rig.agents, { member: () => ({ facts: { features: ['lockOut'] } }) });
    },
    hasFinding: async (rig, name) =>
      (await rig.database(name)).results?.undeclaredUsers?.[0]?.newSince !== undefined,
    isAlert: true,
  },
  {
    task: 'drill schedule',
    add: scheduleDrills,
    // The next run after the first is too late for the test.
    prepare: (rig, name) => rig.backUp(name, 'main', { drill: { cron: '30 22 * * *' } }),
    answer: (rig) => {
      const create = rig.store.create.bind(rig.store);
      Object.assign(rig.store, {
        create: (drill: NewObject) => rig.read(nameIn(drill.name)).then(() => create(drill)),
      });
    },
    hasFinding: async (rig, name) =>
      (await listAll(rig.store, 'RestoreDrill')).filter(({ metadata }) => metadata.name.startsWith(name))
        .length === 1,
  },
  {
    task: 'state backup',
    add: scheduleStateBackups,
    prepare: (rig, name) =>
      rig.store.create({
        kind: SCHEDULE_KIND,
        namespace: 'default',
        name,
        spec: { storage: name, every: '1h', request: '1' },
      }),
    answer: (rig) => {
      const get = rig.store.get.bind(rig.store);
      const read = async (key: ObjectKey) =>
        key.kind === 'BackupStorage' ? rig.read(key.name).then(() => null) : get(key);
      Object.assign(rig.store, { get: read });
    },
    hasFinding: async (rig, name) =>
      JSON.stringify(await objectOf(rig, SCHEDULE_KIND, name)).includes('does not exist'),
  },
];

async function arrange(
  { prepare, answer }: Pick<Case, 'prepare' | 'answer'>,
  names: readonly string[],
): Promise<TaskRig> {
  const rig = await makeTaskRig(names);
  for (const name of names) await prepare(rig, name);
  answer(rig);
  return rig;
}

describe.each(CASES)('the task $task', (each) => {
  test.each(['a restart', 'a lost lease', 'a failed read'] as const)(
    'delays no other database, forgets no work and clears no alert through %s',
    async (event) => {
      const rig = await arrange(each, ['db0', 'db1']);
      const hasFinding = (name = 'db0') => each.hasFinding(rig, name);
      rig.conditions.set('db0', 'hanging').set('db1', 'faulty');
      let plane = await rig.start(each.add);

      /** The event meets a hanging read. A control plane that has been replaced then gets a healthy answer. */
      async function interruptRead(): Promise<void> {
        rig.conditions.set('db0', 'hanging');
        expect(await rig.reaches(() => rig.hanging.length > 0), 'a read begins').toBe(true);
        rig.conditions.set('db0', 'failing');
        if (event === 'a restart') await plane.close();
        if (event === 'a lost lease') plane.isolate();
        if (event !== 'a failed read') plane = await rig.start(each.add);
        await rig.clock.advance(MINUTE);
        for (const { answer } of rig.hanging.splice(0))
          answer(event === 'a failed read' ? 'failing' : 'healthy');
      }

      expect(await rig.reaches(() => hasFinding('db1')), 'the other database is served').toBe(true);
      await interruptRead();
      rig.conditions.set('db0', 'faulty');
      expect(await rig.reaches(hasFinding), 'the work is done').toBe(true);
      if (!each.isAlert) return;

      await interruptRead();
      const isCleared = async () => !(await hasFinding());
      expect(await rig.reaches(isCleared, 20 * MINUTE), 'failing reads clear the alert').toBe(false);
      rig.conditions.set('db0', 'faulty');
      expect(await rig.reaches(isCleared, 5 * MINUTE), 'the first good read clears the alert').toBe(false);
      rig.conditions.set('db0', 'healthy');
      const isClearedWhenIdle = () => plane.engine.tasks.idle().then(isCleared);
      expect(await rig.reaches(isClearedWhenIdle), 'the alert ends with its cause').toBe(true);
    },
  );
});

/** A task without an object, which needs no lease. */
interface Housekeeping {
  readonly task: string;
  /** Adds the task with work to do, and returns whether that is done. The task's reads call `read`, which may throw. */
  add(core: Core, read: () => void): Promise<() => boolean | Promise<boolean>>;
}

async function openReleases(core: Core, options: object): Promise<Releases> {
  const releases = new Releases({ ...core, dataDir: '', location: undefined, changed() {}, ...options });
  await releases.open();
  releases.addTasks(core.backgroundTasks);
  return releases;
}

const HOUSEKEEPING: readonly Housekeeping[] = [
  {
    task: 'CA rotation',
    add: async (core, read) => {
      let isRenewed = false;
      const identity = { issuer: 'another CA', trust: [], notAfter: core.clock.now() + HOUR };
      const rotation = new CaRotation({
        ...core,
        ca: { authority: core.ca.authority, onChange: () => () => {}, refresh: async () => read() },
        databaseCas: { rotating: () => [] },
        agents: {
          hosts: () => [{ connected: true, facts: { name: 'db1', identity } }],
          renewIdentity: async () => {
            isRenewed = true;
          },
        },
      } as never);
      onTestFinished(() => rotation.close());
      rotation.addTasks(core.backgroundTasks);
      return () => isRenewed;
    },
  },
  {
    task: 'catalog',
    add: async (core, read) => {
      const { path, remove } = scratch();
      onTestFinished(remove);
      const location = join(path, 'catalog.json');
      const releases = await openReleases(core, { dataDir: path, location });
      return () => {
        try {
          read();
          writeFileSync(location, JSON.stringify({ ...EMPTY_CATALOG, date: '2026-01-02' }));
        } catch {
          // The task's reads fail as long as the file is missing.
        }
        return releases.known.catalog.date === '2026-01-02';
      };
    },
  },
  {
    task: 'versions on offer',
    add: async (core, read) => {
      const facts = { name: 'db1', executables: { mongod: ['8.0.4'] } };
      const agents = {
        host: () => ({ connected: true, facts }),
        onChange: (listener: (change: AgentChange) => void) => listener({ kind: 'host', host: 'db1' }),
        expectReleases: async () => {},
      };
      const getSetting = async () => {
        read();
        return '1';
      };
      // Versions are not recorded while the clock is behind the catalog.
      const clock = { now: () => Date.UTC(2100, 0) };
      const releases = await openReleases(core, { agents, clock, store: { getSetting } });
      return () => releases.known.firstSeen['8.0.4'] === 1;
    },
  },
  {
    task: 'Hosts of pods',
    add: async (core, read) => {
      const key = { kind: 'Host', namespace: 'default', name: 'gone' };
      const host = () => {
        read();
        return null;
      };
      const pods = new Pods({
        ...core,
        agents: Object.assign(Object.create(core.agents), { host }),
      } as never);
      onTestFinished(() => pods.close());
      pods.addTasks(core.backgroundTasks);
      if ((await core.store.get(key)) === null)
        await core.store.create({ ...key, labels: { [PROJECT_LABEL]: 'project' }, spec: {} });
      return async () => (await core.store.get(key)) === null;
    },
  },
  {
    task: 'outdated statuses',
    add: async ({ informer, clock, backgroundTasks }, read) => {
      const engine = {
        informer,
        leases: { renewals: 0 },
        get failing() {
          read();
          return new Map();
        },
      };
      const outdated = new OutdatedStatuses(engine as never, clock);
      outdated.addTasks(backgroundTasks);
      return () => outdated.objects('MongoDB').length > 0;
    },
  },
  {
    task: 'files',
    add: async (core, read) => {
      const applied: unknown[] = [];
      reloadFiles(
        core,
        'the previous content stays in use',
        async () => read(),
        (content) => void applied.push(content),
      );
      return () => applied.length > 0;
    },
  },
];

describe.each(HOUSEKEEPING)('the task $task', ({ add }) => {
  test.each(['a restart', 'a lost lease', 'a failed read'] as const)(
    'does its work after %s, and ends with the engine',
    async (event) => {
      const rig = await makeTaskRig(['db0']);
      let [isFailing, reads] = [true, 0];
      const read = (): void => {
        reads++;
        if (isFailing) throw new Error('the read has failed');
      };
      let added!: ReturnType<Housekeeping['add']>;
      const start = () =>
        rig.start((core: Core) => {
          added = add(core, read);
        });
      let plane = await start();
      expect(await rig.reaches(await added, 5 * MINUTE), 'the work is done without a read').toBe(false);
      if (event === 'a lost lease') plane.isolate();
      if (event === 'a restart') plane = await plane.close().then(start);
      isFailing = false;
      expect(await rig.reaches(await added), 'the work is done').toBe(true);
      await plane.close();
      const readsAtClose = reads;
      await rig.clock.advance(5 * MINUTE);
      expect(reads).toBe(readsAtClose);
    },
  );
});

test('a storage has four long read-backs at once, which delay no recheck of damage and no copy of key files', async () => {
  const names = ['db0', 'db1', 'db2', 'db3', 'db4', 'db5'];
  const rig = await makeTaskRig(names);
  for (const name of names) await rig.backUp(name, 'main', { proof: { readBackPeriod: '7d' } });
  const rechecks: string[] = [];
  const storage = async (_: string, command: StorageCommand & { readonly kind: 'readBack' }) => {
    const name = nameIn(storageLocation(command.storage));
    if (command.maxBytes > 0) await rig.read(name);
    else rechecks.push(name);
    return { ok: true, found: [], readBack: { ...READING, faults: DAMAGE } };
  };
  Object.assign(rig.agents, { storage });
  for (const name of names) rig.conditions.set(name, 'hanging');
  await rig.start(readBackupsBack);
  await rig.clock.advance(HOUR);
  const waiting = names.filter((name) => !rig.hanging.some((read) => read.name === name));
  expect([waiting.length, new Set(rechecks)]).toEqual([2, new Set(names)]);
  for (const name of waiting) expect(rechecks.filter((each) => each === name).length).toBeGreaterThan(3);
  for (const { answer } of rig.hanging.splice(0, 2)) answer('healthy');
  await rig.clock.advance(MINUTE);
  expect(
    rig.hanging
      .slice(2)
      .map(({ name }) => name)
      .sort(),
  ).toEqual(waiting);
});

test('a shutdown aborts a task, and releases the leases only when the task has ended', async () => {
  const rig = await makeTaskRig(['db0']);
  const ended: string[] = [];
  const plane = await rig.start(({ engine }: { readonly engine: Engine }) =>
    engine.tasks.add({
      name: 'slow',
      kind: 'MongoDB',
      run: async ({ signal }) => {
        await once(signal, 'abort');
        await pause(rig.clock, SECOND);
        ended.push(`with ${engine.leases.held} leases`);
        return null;
      },
    }),
  );
  await rig.clock.advance(SECOND);
  await plane.close();
  expect(ended).toEqual(['with 16 leases']);
});
