/** What the parts of one member know of their host and of each other. */

import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { ResticBuild } from '../../install/restic.ts';
import type { DatabaseFacts, MemberFacts } from '../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import type { WorkGroup } from '../../system/work.ts';
import type { SizedMember } from '../core/config/containerMemory.ts';
import type { ClientPool } from '../core/database/mongo.ts';
import type { DiskWatch } from '../core/disk/watch.ts';
import type { Executables } from '../core/host/executables.ts';
import type { Inventory, ServiceRecord } from '../core/host/inventory.ts';
import type { Machine } from '../core/host/machine.ts';
import type { ServicePaths } from '../core/layout.ts';
import type { BackupMember } from '../features/backup/method.ts';
import type { HostLoad } from '../jobs/hostLoad.ts';

/** What the agent gives to a member. */
export interface MemberOptions {
  readonly serviceId: string;
  readonly paths: ServicePaths;
  readonly inventory: Inventory;
  readonly executables: Executables;
  readonly backupTools: Pick<BackupMember, 'installers' | 'searchPath'>;
  /** Installs this version if it is missing, and returns the path of its mongod. */
  readonly installMongod: (version: string) => Promise<string>;
  readonly restic: () => Promise<ResticBuild>;
  readonly abilities: Pick<MemberFacts, 'features' | 'simulated'>;
  /** The agent's `--bind-ip`, or null. */
  readonly bindIp: readonly string[] | null;
  /** The member has a pod or runtime to itself, whose platform decides who reaches it. */
  readonly ownsNetwork: boolean;
  /** Absent where no copy of the host can exist. */
  readonly machine?: Pick<Machine, 'mark' | 'mayBeCopy'> | undefined;
  readonly sizedMember?: SizedMember | undefined;
  /** The member's own group. It ends with the agent, or after the process has stopped for good. */
  readonly work: WorkGroup;
  readonly load: HostLoad;
  readonly disks: DiskWatch;
  readonly clock: Clock;
  readonly log: Log;
  /** The member's facts may have changed. */
  readonly changed: () => void;
  readonly beforeStart: () => Promise<void>;
  readonly warningsChanged: () => void;
  /** The agent itself has lately not been running in time. */
  readonly starved: () => boolean;
}

export interface MemberContext extends MemberOptions {
  /** The subgroup that a shutdown aborts first. */
  readonly jobs: WorkGroup;
  readonly clients: ClientPool;
  readonly service: () => ServiceRecord | null;
  /** The latest goal config. The process runs with an earlier one until it restarts. */
  readonly config: () => MemberGoalConfig | null;
  readonly pid: () => number | null;
  readonly database: () => DatabaseFacts | null;
  /** False while another process listens on the member's port. */
  readonly ownsPort: (config: MemberGoalConfig) => boolean;
  /** The goal config while the member's own process listens on its port; otherwise null. */
  readonly servingConfig: () => MemberGoalConfig | null;
  readonly publish: (config: MemberGoalConfig) => void;
}
