import type { Millis } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { Store } from '../../../engine/store.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';
import { SUPERSEDED } from '../../../protocol/fork.ts';
import { type HaltCause, haltedStatus } from '../../core/haltedStatus.ts';

export const ROLLED_BACK = 'StoreRolledBack';
const ADOPT = "belay state adopt --data DIR on a control plane's machine";
const ADOPT_IN_POD =
  "kubectl exec RELEASE-server-0 -- belay state adopt --data /data/server in the release's namespace";

export const STOP = 'stop this control plane, and use the other one';

export const supersededText = (witness: string): string =>
  `this control plane is superseded: ${witness} shows that another one was restored from its state and has taken over, so nothing is reconciled here`;

/** Why the control plane has halted. `witness` is the host or storage that has shown a successor. */
type Halt = { readonly needsRestart: boolean } | { readonly witness: string };

function describe(halt: Halt, adopt: string): HaltCause {
  if ('witness' in halt)
    return {
      reason: SUPERSEDED,
      message: supersededText(halt.witness),
      description: `${STOP}; only if no other runs any more, adopt this store with --force`,
    };
  return {
    reason: ROLLED_BACK,
    message:
      "the control plane's store went back in time, so this spec and status may be out of date and nothing is reconciled",
    description: `${halt.needsRestart ? 'restart the control planes, then ' : ''}run ${adopt}`,
  };
}

/** Blocks the status of every database, which would otherwise still show the health that it had in the copy. */
export async function reportRollback(store: Store, halt: Halt, now: Millis): Promise<void> {
  for (const object of await listAll(store, 'MongoDB')) {
    const before = knownStatus(object.status);
    if (before === null) continue;
    const cause = describe(halt, object.spec.kubernetes ? ADOPT_IN_POD : ADOPT);
    const { reason, message } = cause;
    const { namespace, name, uid, generation } = object.metadata;
    await store.commit({
      status: [{ key: keyOf(object), uid, value: haltedStatus(before, cause, generation, now) }],
      events: [
        { namespace, regarding: { kind: 'MongoDB', name, uid }, type: 'Warning', reason, message, at: now },
      ],
    });
  }
}
