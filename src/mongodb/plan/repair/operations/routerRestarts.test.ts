import { expect, test } from 'vitest';
import { host, observed, sharded } from '../../../../../test/support/plan/fixtures.ts';
import { initialState } from '../../core/state.ts';
import type { Desired } from '../../core/types.ts';
import { detailedPreview } from '../../preview/preview.ts';

function replaceConfigServer(want: Desired): ReturnType<typeof detailedPreview> {
  const executables = { mongod: [want.version], mongos: [want.version] };
  const hosts = ['db1', 'db2', 'db3', 'db4'].map((name) => host(name, { executables }));
  const made = detailedPreview(observed({ hosts }), want, initialState(want), 0);
  const spec = { type: 'Replace', mongodbResourceRef: { name: 'events' }, member: 'events-cfg-1' } as const;
  const requests = [{ uid: 'op', name: 'swap', spec, createdAt: 0, cancelRequested: false }];
  return detailedPreview({ ...made.observed, requests }, want, made.state, 1_000_000);
}

test('replacing a config server ends with every router restarted', () => {
  const { state, steps } = replaceConfigServer(sharded());
  expect(steps.filter(({ verb }) => verb === 'reload')).not.toEqual([]);
  expect(state.ended).toMatchObject([
    { state: 'Succeeded', message: expect.stringMatching(/events-cfg-1$/) },
  ]);
});

test('a router that may not restart is named and does not hold up later operations', () => {
  const { state } = replaceConfigServer(sharded({}, { routers: 1 }));
  const message = expect.stringMatching(/events-mongos-0 must still restart.*interruption/);
  expect(state.ended).toMatchObject([{ state: 'Succeeded', message }]);
});
