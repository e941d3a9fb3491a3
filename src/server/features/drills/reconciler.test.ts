import { expect, test } from 'vitest';
import { makeRig } from '../../../../test/support/effects/rig.ts';
import { isScratchDatabase } from '../../../mongodb/plan/protection/drill/summary.ts';
import type { DrillDeps } from './objects.ts';
import { drillReconciler } from './reconciler.ts';

test('a drill marks its scratch database in pods, and no clone with a similar name', async () => {
  const { store, clock, fleet } = makeRig();
  const namespace = 'default';
  const startedAt = new Date(clock.now()).toISOString();
  const drill = await store.create({
    kind: 'RestoreDrill',
    namespace,
    name: 'first',
    spec: { mongodbResourceRef: { name: 'orders' }, timeLimit: '1h' },
    status: { state: 'Running', stage: 'Creating', scratch: 'drill-1a2b3c', backup: 'nightly', startedAt },
  });
  const spec = { kubernetes: { project: 'p', groups: [] }, dataSource: { backup: 'nightly' } };
  for (const name of ['drill-1a2b3c', 'drill-prod'])
    await store.create({ kind: 'MongoDB', namespace, name, spec });
  const engine = {
    informer: { byUid: () => drill, all: () => [] },
    leases: { fence: () => undefined },
  };
  await drillReconciler({ engine, store, clock, agents: fleet } as unknown as DrillDeps).reconcile(
    drill.metadata.uid,
  );
  const isMarked = async (name: string) =>
    isScratchDatabase((await store.get({ kind: 'MongoDB', namespace, name }))!.metadata.annotations);
  expect([await isMarked('drill-1a2b3c'), await isMarked('drill-prod')]).toEqual([true, false]);
});
