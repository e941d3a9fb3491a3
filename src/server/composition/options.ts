/** What each part of a control plane is opened with. */

import type { Clock } from '../../base/clock.ts';
import type { NodeLimit } from '../../maintenance/availability/index.ts';
import type { Platforms } from '../../platforms/platform.ts';
import type { GateOptions } from '../features/upgrade/gate.ts';
import type { ZeropsOptions } from '../zerops.ts';

export interface ControlPlaneOptions extends GateOptions {
  readonly storeUrl: string;
  /** Data directory, locked by this process. */
  readonly dataDir: string;
  readonly clock?: Clock;
  /** For links in notifications. It may be unknown until the API listens. */
  readonly consoleUrl?: () => string | undefined;
  readonly incidentQuietPeriod?: number | undefined;
  /** Platforms besides `hosts` and `kubernetes`. */
  readonly platforms?: Platforms;
  readonly zerops?: ZeropsOptions | undefined;
  /** Priority of Belay's own maintenance tasks; lower is more urgent. */
  readonly maintenancePriority?: number;
  /** The limit on unavailable members and routers of all databases together. */
  readonly maintenanceLimit?: NodeLimit | undefined;
  /** The file or URL of the catalog of advisories. The default is BELAY_CATALOG, and then the catalog that Belay ships. */
  readonly catalog?: string | undefined;
  /** On by default. */
  readonly metricHistory?: boolean | undefined;
}

/** Each part registers how it is closed. A stack closes its parts in the reverse order of their opening. */
export interface Shutdown {
  /** The parts that create work. They close first, so that the engine can become idle. */
  readonly producers: AsyncDisposableStack;
  /** The engine, and all that a running reconcile may use. */
  readonly resources: AsyncDisposableStack;
}
