import { expect, test } from 'vitest';
import { desired, observed, running, seen } from '../../../../test/support/plan/fixtures.ts';
import { EPOCH_STEP } from '../../../protocol/dataDirectory.ts';
import { views } from '../core/interpret.ts';
import { withMember } from '../core/state.ts';
import type { State } from '../core/types.ts';
import { trackSuperseded } from './superseded.ts';

/** The state after the first member has reported a data directory of this epoch as its primary. */
function afterReport(state: State, epoch: number): State {
  const want = desired({}, state.members.length);
  const data = { epoch, directory: epoch, generation: 1, setAside: [] };
  const states = state.members.map((_, index) => (index === 0 ? 'PRIMARY' : 'SECONDARY'));
  const members = seen(state, want, states).members.map((each) => ({
    ...each,
    facts: { ...each.facts!, data },
  }));
  const seenNow = observed({ members });
  return trackSuperseded({ state, desired: want, observed: seenNow, all: views(state, seenNow), now: 0 });
}

test.each([
  ['ends when the sole member returns with the recorded data', 1, undefined],
  ['stays for a member that can copy the data again', 3, true],
])("the mark that a copy of a member's host has caused %s", (_, members, superseded) => {
  const data = { epoch: EPOCH_STEP, directory: EPOCH_STEP, replaces: 0, generation: 1 };
  const marked = withMember(running(desired({}, members)), 'orders-0', {
    data,
    superseded: true,
    abandonedEpoch: EPOCH_STEP,
  });
  expect(afterReport(marked, 0).members[0]?.superseded).toBe(true);
  expect(afterReport(marked, EPOCH_STEP).members[0]?.superseded).toBe(superseded);
});
