import { expect, test } from 'vitest';
import { desired } from '../../../../../test/support/plan/fixtures.ts';
import type { Informer } from '../../../../engine/informer.ts';
import type { TaskView } from '../../../../maintenance/service/ports.ts';
import { NEW_ADOPTION } from '../../../plan/core/activity/adoption.ts';
import { initialState } from '../../../plan/core/state.ts';
import { externalLocks } from './observe.ts';

test('a lock on a watched member applies to the same process in an adoption', () => {
  const holder = { task: 'kernel', owner: 'eve', until: null };
  const gate = { holderOf: (key: string) => (key === 'ops/legacy-1' ? holder : null) } as TaskView;
  const members = ['a', 'b'].map((host, i) => ({ name: `legacy-${i}`, host, port: 27017 }));
  const watched = {
    kind: 'MongoDB',
    metadata: { namespace: 'ops', name: 'legacy' },
    spec: { watch: {} },
    status: { conditions: [], members },
  };
  const informer = { all: () => [watched] } as unknown as Informer;
  const original = ['a:27017', 'b:27017'].map((host, _id) => ({ _id, host, votes: 1 as const, priority: 1 }));
  const state = {
    ...initialState(desired()),
    adoption: { ...NEW_ADOPTION, stage: 'Moving' as const, original },
  };
  expect(externalLocks(gate, informer, { desired: desired(), state })).toEqual([
    { member: 'b:27017', ...holder },
  ]);
});
