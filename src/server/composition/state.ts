/** Opens the store, and the secrets, CA and tokens that it holds. */

import { randomUUID } from 'node:crypto';
import type { Log } from '../../base/log.ts';
import { LEASE_TTL } from '../../engine/limits.ts';
import type { Store } from '../../engine/store.ts';
import { openCertificateAuthority, type ReplaceableAuthority } from '../../security/ca.ts';
import { openSecrets } from '../../security/secrets.ts';
import { openTokens, type Tokens } from '../../security/tokens.ts';
import type { Secrets } from '../../security/types.ts';
import { StoreClock } from '../../store/clock.ts';
import { openStore } from '../../store/open.ts';
import type { MetricStore } from '../../store/sql-metrics.ts';
import { type AuditLog, openAuditLog } from '../auth/auditLog.ts';
import { systemClock } from '../core/clock.ts';
import { claimFolder, refuseIfInUse } from '../core/instance.ts';
import { steadyClock } from '../core/steadyClock.ts';
import { markStoragesForReview } from '../features/recovery/approvals.ts';
import { applyLocalCopy } from '../features/revocations/localCopy.ts';
import { checkAgents } from '../features/upgrade/gate.ts';
import { refuseUnfinishedWork } from '../features/upgrade/unfinishedWork.ts';
import type { ControlPlaneOptions, Shutdown } from './options.ts';

export interface StoredState {
  readonly store: Store & MetricStore;
  readonly secrets: ObservableSecrets;
  /** Signs the certificates of listeners and agents. */
  readonly ca: ReplaceableAuthority;
  readonly tokens: Tokens;
  readonly audit: AuditLog;
  /** Identity of this installation. */
  readonly installation: string;
  /** The name under which this control plane holds leases. */
  readonly holder: string;
  readonly clock: StoreClock;
  readonly log: Log;
}

export async function openState(options: ControlPlaneOptions, { resources }: Shutdown): Promise<StoredState> {
  const { log } = options;
  const clock = new StoreClock(options.clock ?? steadyClock(systemClock, log));
  const store = await openUpgradedStore(options, clock);
  resources.defer(() => store.close());
  if (Math.abs(clock.skew) > LEASE_TTL)
    log.warn("the local clock differs from PostgreSQL's, which Belay follows", { skewMillis: clock.skew });
  const secrets = observable(await openSecrets(store, options.masterKey));
  const ca = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
  const installation = await store.initSetting('installation', randomUUID());
  const tokens = openTokens(store, clock);
  const folder = await claimFolder(options.dataDir, store, log);
  resources.defer(() => folder.release());
  // The store may have gone back in time, which is detected only when the agents connect.
  await applyLocalCopy({ store, log, installation }, options.dataDir);
  await markStoragesForReview({ store, secrets });
  const audit = openAuditLog({ store, clock, log });
  return { store, secrets, ca, tokens, audit, installation, holder: folder.holder, clock, log };
}

/** Migrates the store of an earlier release only after checking that this release can take over from it. */
async function openUpgradedStore(
  options: ControlPlaneOptions,
  clock: StoreClock,
): Promise<Store & MetricStore> {
  const found = await openStore(options.storeUrl, { clock, migrate: false });
  try {
    if (found.isOutdated) refuseIfInUse(options.dataDir);
    // This comes before the agents' check, whose remedy is to upgrade agents, which the old control plane would then refuse.
    await refuseUnfinishedWork(found);
    if (!found.isOutdated) return found;
    await checkAgents(found, clock, options);
  } catch (refusal) {
    await found.close();
    throw refusal;
  }
  await found.close();
  return openStore(options.storeUrl, { clock });
}

/** Notifies listeners of changes, so that a new password is applied promptly. */
interface ObservableSecrets extends Secrets {
  onChange: (name: string) => void;
}

function observable(secrets: Secrets): ObservableSecrets {
  const wrapped: ObservableSecrets = {
    onChange: () => {},
    get: (name) => secrets.get(name),
    ensure: (name, make) => secrets.ensure(name, make),
    list: (prefix) => secrets.list(prefix),
    put: async (name, value) => {
      await secrets.put(name, value);
      wrapped.onChange(name);
    },
    delete: async (prefix) => {
      await secrets.delete(prefix);
      wrapped.onChange(prefix);
    },
  };
  return wrapped;
}
