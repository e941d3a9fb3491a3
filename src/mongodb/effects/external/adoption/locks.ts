/** Maintenance locks on the external members of an adoption. */
import { hostPort } from '../../../../base/address.ts';
import type { Informer } from '../../../../engine/informer.ts';
import { memberKey } from '../../../../maintenance/availability/index.ts';
import type { TaskView } from '../../../../maintenance/service/ports.ts';
import { isWatched } from '../../../../model/kinds/watch.ts';
import type { Desired, InMaintenance, State } from '../../../plan/core/types.ts';
import { sharesReplicaSet } from '../../../plan/external/adoption/state.ts';
import { knownStatus } from '../../../plan/status/status.ts';

/** A lock is on the member itself, or on the same process in a database that watches the replica set. */
export function externalLocks(
  gate: TaskView,
  informer: Informer,
  { desired, state }: { readonly desired: Desired; readonly state: State },
): readonly InMaintenance[] {
  if (!sharesReplicaSet(state)) return [];
  const watched = [...informer.all('MongoDB')].filter(isWatched).flatMap(({ metadata, status }) =>
    (knownStatus(status)?.members ?? []).map(({ name, host = '', port = 0 }) => ({
      host: hostPort(host, port),
      key: memberKey(metadata.namespace, name),
    })),
  );
  return (state.adoption?.original ?? []).flatMap(({ host }) => {
    const keys = [
      memberKey(desired.namespace, host),
      ...watched.filter((w) => w.host === host).map((w) => w.key),
    ];
    return keys
      .flatMap((key) => gate.holderOf(key) ?? [])
      .slice(0, 1)
      .map((holder) => ({ member: host, ...holder }));
  });
}
