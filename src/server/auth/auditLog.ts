/** Writes audit records for all APIs. */
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { MINUTE } from '../../base/units.ts';
import type { AuditRecord } from '../../engine/audit.ts';
import type { Store } from '../../engine/store.ts';

type OptionalField = 'credential' | 'namespace' | 'target' | 'detail';
export type AuditEntry = Omit<AuditRecord, 'at' | OptionalField> & {
  readonly [Field in OptionalField]?: AuditRecord[Field] | undefined;
};

export interface AuditLog {
  /** If the store fails, the record goes to the process log. Only access to secrets or data then throws, and must not proceed. */
  record(entry: AuditEntry): Promise<void>;
}

/** Denials stored per minute for unauthenticated clients, which must not be able to keep the store busy. */
const ANONYMOUS_PER_ADDRESS = 60;
const ANONYMOUS_TOTAL = 600;

/** Removes pasted tokens and control characters, and bounds the size of a record. */
const clean = (text: string, length = 300): string =>
  text
    .replace(/(belay_[a-z]+_[0-9a-f]{16})\.[\w-]+/g, '$1.***')
    .replace(/\p{Cc}/gu, ' ')
    .slice(0, length);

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
    if (clock.now() >= window.until) window = { until: clock.now() + MINUTE, addresses: [] };
    const { addresses } = window;
    const used = addresses.filter((other) => other === address).length;
    if (addresses.length >= ANONYMOUS_TOTAL || used >= ANONYMOUS_PER_ADDRESS) return false;
    addresses.push(address);
    return true;
  };
  return {
    record: async ({
      api,
      type,
      actor,
      credential,
      address,
      action,
      namespace,
      target = '',
      detail = '',
    }) => {
      const record: AuditRecord = {
        at: Math.trunc(clock.now()),
        api,
        type,
        actor: actor === null ? null : clean(actor),
        credential: credential ? clean(credential) : null,
        // The address is missing once the client has disconnected.
        address: clean(address || 'unknown'),
        action: clean(action),
        namespace: namespace ? clean(namespace) : null,
        target: clean(target),
        detail: clean(detail, 1000),
      };
      if (type === 'denial' && actor === null && !takeAnonymousSlot(record.address))
        return log.warn('audit record not stored: too many unauthenticated requests', { record });
      try {
        await store.appendAudit(record);
      } catch (failure) {
        log.error('audit record not stored', { record, failure });
        if (type === 'secret-read' || type === 'data-access') throw failure;
      }
    },
  };
}
