import { asBelayError } from '../../base/error.ts';
import type { LeaseKeeper } from '../../engine/leases.ts';
import type { Store } from '../../engine/store.ts';

/** The body of `/readyz`. It needs no token, so it has codes and counts only. */
export interface Readiness {
  /** `ok`, or the code of the error with which reads or heartbeats fail. */
  readonly store: string;
  readonly agents: 'ok' | 'Isolated';
  /** Reconciliation waits for `belay state adopt`. The API stays ready, so that users can read why. */
  readonly rolledBack: boolean;
  readonly leases: number;
  readonly controlPlanes: number;
}

export async function readinessOf(
  store: Store,
  installation: string,
  leases: LeaseKeeper,
): Promise<Readiness> {
  return {
    store:
      leases.failure?.code ??
      (await store.getSetting('installation').then(
        (value) => (value === installation ? 'ok' : 'StoreDamaged'),
        (failure) => asBelayError(failure).code,
      )),
    agents: leases.isolated ? 'Isolated' : 'ok',
    rolledBack: leases.rolledBack,
    leases: leases.held,
    controlPlanes: leases.last?.peers.length ?? 0,
  };
}
