/** Control planes that run only the given background task, over ready databases whose reads a test controls. */

import { onTestFinished, vi } from 'vitest';
import { BelayError } from '../../../src/base/error.ts';
import { secret } from '../../../src/base/secret.ts';
import { HOUR, MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import { Engine } from '../../../src/engine/engine.ts';
import { keyOf } from '../../../src/engine/informer.ts';
import type { Store, StoredObject } from '../../../src/engine/store.ts';
import { UserIndex } from '../../../src/mongodb/effects/changes/users/userObjects.ts';
import { BACKUP_FINALIZER, namedSecret } from '../../../src/mongodb/effects/core/names.ts';
import { BackupIndex } from '../../../src/mongodb/effects/protection/backup/catalog/objects.ts';
import { PROVIDER_KINDS } from '../../../src/mongodb/effects/setup.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import { openCertificateAuthority } from '../../../src/security/ca.ts';
import { SCHEDULE_KIND } from '../../../src/server/features/state/schedule.ts';
import { admitted, clusterKey, create } from '../effects/rig.ts';
import { makeApi } from './rig.ts';

const SPEC = { type: 'ReplicaSet', version: '8.0.32-14', members: 3 };

/** What a task's read for a database does. A `faulty` one succeeds, and shows what the task looks for. */
export type Condition = 'faulty' | 'healthy' | 'failing' | 'hanging';
export type TaskRig = Awaited<ReturnType<typeof makeTaskRig>>;

export async function makeTaskRig(names: readonly string[]) {
  const api = await makeApi();
  onTestFinished(() => api.close());
  const { store, clock, deps } = api;
  for (const name of names) await create(store, 'MongoDB', name, SPEC);
  await clock.advance(2 * MINUTE);
  await api.control.engine.close();
  await deps.secrets.put(namedSecret('default', 'key', 'password'), secret('a-long-enough-password'));
  const ca = await openCertificateAuthority(deps.secrets, clock, { organization: 'Belay' });
  const hosts = deps.agents.hosts().map((host) => ({ ...host, facts: { ...host.facts, simulated: false } }));
  Object.assign(deps.agents, {
    hosts: () => hosts,
    host: (name: string) => hosts.find(({ facts }) => facts.name === name) ?? null,
  });

  const conditions = new Map<string, Condition>();
  const hanging: { readonly name: string; readonly answer: (condition: Condition) => void }[] = [];
  const database = async (name: string) => (await store.get(clusterKey(name)))!;
  const state = async (name: string) => (await store.loadState((await database(name)).metadata.uid))!;
  const isolated = new Set<Engine>();
  let planes = 0;

  return {
    ...{ store, clock, agents: deps.agents, conditions, hanging, database },
    /** Returns whether the read shows a fault. */
    async read(name: string): Promise<boolean> {
      let condition = conditions.get(name);
      if (condition === 'hanging') condition = await new Promise((answer) => hanging.push({ name, answer }));
      if (condition === 'failing') throw new BelayError('StorageUnavailable', 'the read has failed');
      return condition === 'faulty';
    },

    /** Gives the database a snapshot on the storage, which is created if necessary. */
    async backUp(name: string, storage: string, backup: object = {}): Promise<StoredObject<'BackupStorage'>> {
      const key = { kind: 'BackupStorage', namespace: 'default', name: storage } as const;
      const encryption = { passwordSecretKeyRef: { name: 'key', key: 'password' } };
      const spec = { type: 'Filesystem', path: `/${storage}`, encryption };
      const object =
        (await store.get(key)) ?? (await store.create({ ...key, spec, status: { phase: 'Ready' } }));
      await store.update(clusterKey(name), {
        spec: admitted('MongoDB', name, { ...SPEC, backup: { storage, ...backup } }),
      });
      const prefix = ((await state(name)).value as State).backupPrefix;
      await store.create({
        ...{ kind: 'Backup', namespace: 'default', name, finalizers: [BACKUP_FINALIZER] },
        spec: { mongodbResourceRef: { name }, type: 'snapshot' },
        status: { state: 'Succeeded', storage, prefix, snapshot: {} },
      });
      return object;
    },

    async changeState(name: string, fields: object): Promise<void> {
      const { version, value } = await state(name);
      const { uid } = (await database(name)).metadata;
      await store.commit({ state: { uid, version, value: { ...(value as State), ...fields } } });
    },

    setStatus: (object: StoredObject, value: unknown) =>
      store.commit({ status: [{ key: keyOf(object), uid: object.metadata.uid, value }] }),

    /** `addTask` gets the dependencies of every task. After `isolate`, the control plane cannot renew its leases. */
    async start(addTask: (deps: never) => unknown) {
      const heartbeat: Store['heartbeat'] = (...request) =>
        isolated.has(engine)
          ? Promise.reject(new BelayError('StoreUnavailable', 'cut off'))
          : store.heartbeat(...request);
      const ownStore = new Proxy(store, {
        get: (_, name) => (name === 'heartbeat' ? heartbeat : Reflect.get(store, name).bind(store)),
      });
      const kinds = [...PROVIDER_KINDS, SCHEDULE_KIND];
      const engine: Engine = new Engine({ ...deps, store: ownStore, holder: `plane-${++planes}`, kinds });
      const { informer } = engine;
      const provider = {
        storages: deps.storages,
        backupIndex: new BackupIndex(informer),
        userIndex: new UserIndex(informer),
        onSecretChange() {},
      };
      addTask({
        ...deps,
        store,
        engine,
        backgroundTasks: engine.tasks,
        informer,
        provider,
        ca,
        databaseCas: { load: async () => ca },
      } as never);
      await engine.open();
      const close = async (): Promise<void> =>
        void (await Promise.all([engine.close(), clock.advance(6 * SECOND)]));
      onTestFinished(close);
      return { engine, close, isolate: () => void isolated.add(engine) };
    },

    /** Advances the clock until the condition holds, and returns whether it did in time. */
    async reaches(holds: () => Promise<boolean> | boolean, limit: Millis = 3 * HOUR): Promise<boolean> {
      const deadline = clock.now() + limit;
      while (!(await holds()) && clock.now() < deadline)
        await vi.dynamicImportSettled().then(() => clock.advance(30 * SECOND));
      return holds();
    },
  };
}
