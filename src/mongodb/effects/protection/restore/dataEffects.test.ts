import { expect, test } from 'vitest';
import { placed, scene } from '../../../../../test/support/effects/steps.ts';
import { withRestore } from '../../../plan/protection/restore/state.ts';

test.each(['replicaSet', 'shardServer', 'configServer'] as const)(
  'reopened data gets the term of its epoch: %s',
  async (role) => {
    const { run, said, desired } = await scene();
    const state = withRestore(placed(desired, { role }), { epoch: 5_000 });
    await run({ kind: 'reopenSet', replicaSet: 'orders', via: 'orders-0', primary: true }, { state });
    expect(said[0]).toEqual({ kind: 'reopenReplicaSet', remove: [], epoch: 5_000 });
  },
);
