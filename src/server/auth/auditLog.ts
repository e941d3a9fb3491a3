/** Writes audit records for all APIs. */

import { type Clock, isWaiting } from '../../base/clock.ts';
import { equalValues } from '../../base/equal.ts';
import type { Log } from '../../base/log.ts';
import { MINUTE, type Millis } from '../../base/units.ts';
import type { AuditRecord } from '../../engine/audit.ts';
import type { Store } from '../../engine/store.ts';
import { PendingAudit } from '../../store/pendingAudit.ts';

type OptionalField = 'credential' | 'namespace' | 'target' | 'regarding' | 'detail';
export type AuditEntry = Omit<AuditRecord, 'at' | OptionalField> & {
  readonly [Field in OptionalField]?: AuditRecord[Field] | undefined;
};

export interface AuditLog {
  /** Prepares the record of a change. The first write in its `during` commits the entry as described then, or fails with it. */
  begin(describe: () => AuditEntry, polled?: boolean): PendingAudit;
  /**
   * Stores an entry, or completes the one that `pending` has committed. If the store fails, the record goes to the process
   * log. Only access to secrets or data then throws, and must not proceed.
   */
  record(entry: AuditEntry, pending?: PendingAudit): Promise<void>;
}

/** Denials stored per minute for unauthenticated clients, which must not be able to keep the store busy. */
const ANONYMOUS_PER_ADDRESS = 60;
const ANONYMOUS_TOTAL = 600;

/** Removes pasted tokens and control characters, and bounds the size of a record. */
export const clean = (text: string, length = 300): string =>
  text
    .replace(/(belay_[a-z]+_[0-9a-f]{16})\.[\w-]+/g, '$1.***')
    .replace(/\p{Cc}/gu, ' ')
    .slice(0, length);

const recordOf = (
  {
    api,
    type,
    actor,
    credential,
    address,
    action,
    namespace,
    target = '',
    regarding,
    detail = '',
  }: AuditEntry,
  now: Millis,
): AuditRecord => ({
  at: Math.trunc(now),
  api,
  type,
  actor: actor === null ? null : clean(actor),
  credential: credential ? clean(credential) : null,
  // The address is missing once the client has disconnected.
  address: clean(address || 'unknown'),
  action: clean(action),
  namespace: namespace ? clean(namespace) : null,
  target: clean(target),
  regarding: regarding ? clean(regarding) : null,
  detail: clean(detail, 1000),
});

export function openAuditLog({
  store,
  clock,
  log,
}: {
  readonly store: Pick<Store, 'appendAudit'>;
  readonly clock: Clock;
  readonly log: Log;
}): AuditLog {
  let window = { until: 0, addresses: [] as string[] };
  const takeAnonymousSlot = (address: string): boolean => {
    if (!isWaiting(window.until, clock.now(), MINUTE))
      window = { until: clock.now() + MINUTE, addresses: [] };
    const { addresses } = window;
    const used = addresses.filter((other) => other === address).length;
    if (addresses.length >= ANONYMOUS_TOTAL || used >= ANONYMOUS_PER_ADDRESS) return false;
    addresses.push(address);
    return true;
  };
  return {
    begin: (describe, polled = false) => new PendingAudit(() => recordOf(describe(), clock.now()), polled),
    record: async (entry, pending) => {
      const { type, actor } = entry;
      const committed = type === 'change' ? pending?.committed : undefined;
      const record = recordOf(entry, committed?.record.at ?? clock.now());
      if (equalValues(record, committed?.record)) return;
      if (type === 'denial' && actor === null && !takeAnonymousSlot(record.address))
        return log.warn('audit record not stored: too many unauthenticated requests', { record });
      try {
        await store.appendAudit(record, committed?.seq);
      } catch (failure) {
        log.error('audit record not stored', { record, failure });
        if (type === 'secret-read' || type === 'data-access') throw failure;
      }
    },
  };
}
