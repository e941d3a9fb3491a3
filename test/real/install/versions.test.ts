import { expect, onTestFinished, test } from 'vitest';
import { MONGODB_6 } from '../../support/mongodb.ts';
import { LONG, Stack } from '../../support/stack.ts';

test('A1.6 a series that is applied before any host has joined resolves when one does', {
  timeout: LONG,
}, async () => {
  const stack = await Stack.start({ agents: [] });
  onTestFinished(() => stack.stop());
  const spec = { type: 'Standalone', version: '6.0' };
  const document = { apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: 'early' }, spec };
  expect((await stack.apply(document)).objects[0]?.spec).toMatchObject(spec);

  await stack.startAgent('local');
  expect((await stack.untilReady('early')).spec).toMatchObject({ version: MONGODB_6 });
  await using client = await stack.connect('early', 'clusterAdmin');
  expect((await client.db('admin').command({ buildInfo: 1 }))['version']).toBe(MONGODB_6);
  await stack.apply(document);
  expect((await stack.object('mongodb', 'early'))?.spec).toMatchObject({ version: MONGODB_6 });
});
