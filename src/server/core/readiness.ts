import type { Readiness } from '../../api/health.ts';
import { asBelayError } from '../../base/error.ts';
import type { LeaseKeeper } from '../../engine/leases.ts';
import type { Store } from '../../engine/store.ts';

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
