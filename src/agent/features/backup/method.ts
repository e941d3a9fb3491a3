/** What a backup method does beside one member. methods.ts lists the methods, and session.ts drives them. */
import type { Log } from '../../../base/log.ts';
import type { BackupInstallers } from '../../../install/backupTools.ts';
import type { ResticBuild } from '../../../install/restic.ts';
import type { BackupFacts, BackupGoal, BackupJob } from '../../../protocol/backups.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { StorageMarker } from '../../../protocol/storage.ts';
import type { WorkGroup } from '../../../system/work.ts';
import type { Cluster } from './cluster.ts';
import type { BackupQueue, JobResult, QueuedJob } from './queue/queue.ts';

/** The member, as the methods need it. */
export interface BackupMember {
  /** Holds the goal, the jobs and each method's own files. */
  readonly directory: string;
  /** A shutdown aborts `jobs` first, and the rest of `work` after mongod has stopped. */
  readonly work: WorkGroup;
  readonly jobs: WorkGroup;
  readonly config: () => MemberGoalConfig | null;
  readonly database: () => DatabaseFacts | null;
  readonly pid: () => number | null;
  readonly dataPath: () => string;
  /** The path of mongod. */
  readonly mongod: () => Promise<string>;
  /** The version of the running mongod. */
  readonly mongodVersion: () => string | null;
  /** Absent if the host runs the simulator. */
  readonly installers: BackupInstallers | undefined;
  /** Where installed programs are looked for, in the form of PATH. */
  readonly searchPath: string;
  readonly restic: () => Promise<ResticBuild>;
  /** Points the secondaries that replicate from this member at the primary. */
  readonly redirectSecondaries: () => Promise<void>;
  /** Restores the profiler after a rehearsal, and erases its samples. It only logs a failure, which must not prevent a snapshot. */
  readonly endSampling: () => Promise<void>;
  /** The machine is a copy of the host, or may turn out to be one. */
  readonly mayBeCopy?: () => boolean;
  /** The member is being compared with its storage, or is being stopped for the result. */
  readonly mayBeOutdated?: () => boolean;
  /** Called when an `fsyncLock` has been released. */
  readonly unlocked: () => void;
  /** Called when a method no longer keeps mongod stopped. */
  readonly released: () => void;
  /** Called when the facts may have changed. */
  readonly changed: () => void;
  readonly log: Log;
}

/** What the methods share from a member's first goal until the member stops or its data is set aside. */
export interface Session {
  readonly goal: BackupGoal;
  /** The goal's `storageMarkers` that this host does not see. */
  readonly unmounted: readonly StorageMarker[];
  readonly queue: BackupQueue;
  readonly cluster: Cluster;
  /** Aborted when the session ends. */
  readonly signal: AbortSignal;
}

/** Whether the goal has taken effect. With `imminent`, the next look comes sooner. */
export type Convergence = 'reached' | 'imminent' | 'pending';

export interface MemberStop {
  /** The configuration with which the process runs. */
  readonly config: MemberGoalConfig;
  /** The stop was not ordered by the control plane, so all other processes of the database may be stopping too. */
  readonly uncoordinated: boolean;
  /** The agent has no monitoring connection to the member. */
  readonly isSilent: boolean;
  /** The member restarts on another data directory, as all members do at once in a restore. */
  readonly switchesData: boolean;
}

/** A member has one instance of each method. It must be cheap while the member has no goal. */
export interface BackupMethod {
  /** Cleans up after the previous agent, also without a goal. */
  open?(): void;
  /** Receives each goal as soon as it is on disk. */
  follow?(goal: BackupGoal): void;
  /** Takes one step towards the session's goal. It is called every second. */
  converge?(session: Session, config: MemberGoalConfig): Promise<Convergence>;
  /** Called when the observed state of the member has changed. */
  databaseChanged?(): void;
  /** Answers the query `unarchivedWrites`. */
  uploadWrites?(location: string, from: string): Promise<string | null>;
  /** Runs a job of the queue, or returns undefined if the job belongs to another method. */
  run?(session: Session, context: QueuedJob, job: BackupJob): Promise<JobResult> | undefined;
  /** Reads the facts that come from the database. It is called every two seconds, and after each job. */
  refresh?(session: Session): Promise<void>;
  facts(session: Session): Partial<BackupFacts>;
  /** Why mongod must not be started, if the method is working on its files. */
  readonly mongodHeldBecause?: string | undefined;
  /** Called before each stop of mongod. */
  beforeMongodStops?(stop: MemberStop): Promise<void>;
  /** Stops the method's processes, after the session has ended. */
  stop?(session: Session | null): Promise<void>;
  /** After `stop`, forgets everything that belongs to the data that is being set aside. */
  forget?(): void;
  /** Called when the agent exits. Processes that the next agent can take over keep running. */
  close(): void | Promise<void>;
}
