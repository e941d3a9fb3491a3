/** Assembles a control plane from the store, secrets, CA, agent channel, engine and provider. */

import type { Readiness } from '../api/health.ts';
import { startBackgroundWork, startHousekeeping } from './composition/background.ts';
import { type Core, openCore } from './composition/core.ts';
import { type Databases, openDatabases } from './composition/databases.ts';
import type { ControlPlaneOptions, Shutdown } from './composition/options.ts';
import { openState } from './composition/state.ts';
import { OutdatedStatuses } from './core/outdated.ts';
import { readinessOf } from './core/readiness.ts';
import { Pods } from './features/pods/pods.ts';

export interface ControlPlane extends Core, Databases {
  readonly pods: Pods;
  readonly outdated: OutdatedStatuses;
  /** `sha256:<hex>` of the CA, pinned by joining agents. */
  readonly caFingerprint: string;
  readiness(): Promise<Readiness>;
  /** Stops reconciling and releases leases. Members keep running. */
  close(): Promise<void>;
}

/** Opens the parts in order, and closes them if a later one fails. */
export async function openControlPlane(options: ControlPlaneOptions): Promise<ControlPlane> {
  const shutdown = { producers: new AsyncDisposableStack(), resources: new AsyncDisposableStack() };
  try {
    return await compose(options, shutdown);
  } catch (failure) {
    await close(shutdown);
    throw failure;
  }
}

async function close({ producers, resources }: Shutdown): Promise<void> {
  await producers.disposeAsync();
  await resources.disposeAsync();
}

async function compose(options: ControlPlaneOptions, shutdown: Shutdown): Promise<ControlPlane> {
  const state = await openState(options, shutdown);
  const core: Core = await openCore(options, state, () => maintenance, shutdown);
  const databases = await openDatabases(options, core, shutdown);
  const { engine, store, ca, installation } = core;
  const { maintenance } = databases;
  startBackgroundWork(options, core, databases, shutdown);
  await maintenance.open();
  shutdown.resources.defer(() => maintenance.close());
  const pods = new Pods({ ...core, maintenance });
  shutdown.producers.defer(() => pods.close());
  // Reading reloads the locks, including those that the previous holder took and this one must release.
  engine.onLeasesGained(() => void maintenance.switchState().catch(() => undefined));
  await engine.open();
  shutdown.resources.defer(() => engine.close());
  const outdated = new OutdatedStatuses(engine, core.clock);
  startHousekeeping({ ...core, ...databases, pods, outdated });
  await pods.disruptions.open();
  return {
    ...core,
    ...databases,
    pods,
    outdated,
    get caFingerprint() {
      return `sha256:${ca.authority.issuer}`;
    },
    readiness: () => readinessOf(store, installation, engine.leases),
    close: () => close(shutdown),
  };
}
