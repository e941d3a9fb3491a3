import { expect, test } from 'vitest';
import { scriptedIo } from '../../../../../test/support/cli/rig.ts';
import {
  backedUp,
  bucketSecret,
  MAIN,
  makeRecords,
  shop,
} from '../../../../../test/support/server/records.ts';
import type { ControlPlane } from '../../../../server/controlplane.ts';
import { makeContext } from '../../../core/context.ts';
import { applyStartupFiles } from './apply.ts';

test('a start applies neither a loss that its file does not accept, nor a password that is not proven', async () => {
  const rig = await makeRecords();
  const { store, control, deps, token } = rig.api;
  const backup = await store.create({
    kind: 'Backup',
    namespace: 'a',
    name: 'first',
    spec: { mongodbResourceRef: { name: 'shop' }, type: 'snapshot' },
    status: { state: 'Succeeded', storage: 'main', prefix: 'a/shop', snapshot: { parts: [] } },
  });
  control.engine.informer.upsert(backup);
  const start = (...documents: readonly object[]) =>
    applyStartupFiles({
      file: rig.file('belay.yaml', documents.map((each) => JSON.stringify(each)).join('\n---\n')),
      secrets: undefined,
      dataDir: rig.dir,
      context: makeContext({ server: rig.url, token: token.admin, namespace: 'a' }, scriptedIo()),
      controlPlane: deps as unknown as ControlPlane,
      signal: new AbortController().signal,
    });

  expect(await start(...MAIN, shop(backedUp({ recoveryWindow: '3m' })))).toEqual([
    expect.stringContaining('set confirmRetention to "3m"'),
  ]);
  expect(await start(bucketSecret('main', 'other'), shop(backedUp()))).toEqual([
    expect.stringContaining('the password of BackupStorage main is not changed'),
  ]);
  expect(await start(...MAIN, shop(backedUp({ recoveryWindow: '7d', confirmRetention: '7d' })))).toEqual([]);
  expect((await store.get(rig.key))?.spec.backup?.recoveryWindow).toBe('7d');

  expect(await start(...MAIN, shop())).toEqual([
    expect.stringContaining('add protection to the list spec.acceptLoss'),
  ]);
  const acceptLoss = ['protection'];
  for (const spec of [{ acceptLoss }, { acceptLoss }, { ...backedUp(), acceptLoss }])
    expect(await start(...MAIN, shop(spec))).toEqual([]);
  // The entry has stayed in the file, and accepts no further loss.
  expect(await start(...MAIN, shop({ acceptLoss }))).toEqual([
    expect.stringContaining('add protection/2 to'),
  ]);
  expect(await start(...MAIN, shop({ acceptLoss: ['protection/2'] }))).toEqual([]);
});
