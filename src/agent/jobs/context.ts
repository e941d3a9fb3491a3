/** What the stages of a recovery job share. */

import type { MongoClient } from 'mongodb';
import { Discontinuity } from '../../backup/oplog/cursor.ts';
import { isDiskFull } from '../../base/error.ts';
import type { Bytes } from '../../base/units.ts';
import type { ResticBuild } from '../../install/restic.ts';
import type { RestoreCause } from '../../model/kinds/restoreCause.ts';
import type { Omissions } from '../../model/kinds/restoreOmissions.ts';
import { LAYOUT_OPTIONS } from '../../model/mongodb/serverOptions.ts';
import type {
  RecoveryFault,
  RecoverySource,
  RecoveryStage,
  SnapshotDownload,
  SwapPeriod,
} from '../../protocol/recovery.ts';
import { UNKNOWN, UNRELATED } from '../../protocol/restoreCause.ts';

/** The members of the running database. */
export interface MemberAccess {
  /** Without an address, a client of the job's own member. */
  readonly client: (peer?: string) => MongoClient;
  /** The location of the storage to which the database archives its oplog now. */
  readonly archive: () => string | undefined;
}

export interface RecoveryContext {
  /** A private directory on the member's volume. The data is restored into its `data`. */
  readonly directory: string;
  readonly restic: ResticBuild;
  readonly mongod: string;
  /** The version of the executable in `mongod`. */
  readonly version: string;
  readonly environment: Readonly<Record<string, string>>;
  /** The member's mongod options by dotted name, with the source's file layout. */
  readonly options: Readonly<Record<string, unknown>>;
  /** The budget of a process that starts now. */
  readonly memory: () => Bytes;
  readonly signal: AbortSignal;
  readonly progress: (stage: RecoveryStage, doneBytes?: Bytes, totalBytes?: Bytes, message?: string) => void;
  /** Polled. A changed value is progress, as are more bytes and another stage. */
  readonly measures: Set<Measure>;
  /** Shows an error of the storage that is being retried. Null removes it. */
  readonly retrying: (error: string | null) => void;
  readonly warn: (message: string) => void;
  /** Gets the last log lines of a temporary mongod that has exited by itself. */
  readonly logExit?: (lines: readonly string[]) => void;
  /** Gets the size of each download, and throws if the job may not make it. */
  readonly beforeDownload?: (bytes: Bytes, content?: 'savedOplog') => void;
  /** Adds to the download that a collection restore reports. */
  readonly downloaded?: (addition: Partial<SnapshotDownload>) => void;
  /** Reports what a collection restore has left out. */
  readonly omitted?: (omissions: Omissions) => void;
  readonly swapped?: (period: SwapPeriod) => void;
  /** Lets a collection restore watch the members' disks and replication. */
  readonly members?: MemberAccess;
}

/** What a temporary mongod needs. */
export type MongodContext = Omit<RecoveryContext, 'restic' | 'progress' | 'retrying' | 'warn'>;

type Measure = () => number | Promise<number>;

/** Counts changes of `measure` as progress, during work that reports no bytes. */
export function measuring<T>({ measures }: RecoveryContext, measure: Measure, work: Promise<T>): Promise<T> {
  measures.add(measure);
  return work.finally(() => measures.delete(measure));
}

export function withLayoutOf(
  options: RecoveryContext['options'],
  { fileLayout }: RecoverySource,
): RecoveryContext['options'] {
  if (fileLayout === undefined) return options;
  return Object.fromEntries([
    ...Object.entries(options).filter(([key]) => !(key in LAYOUT_OPTIONS)),
    ...Object.entries(fileLayout).map(([key, value]) => [key, value === 'true' || value]),
  ]);
}

export class RecoveryFailure extends Error {
  readonly fault: RecoveryFault;
  readonly restoreCause: RestoreCause;

  constructor(fault: RecoveryFault, message: string, cause = fault === 'source' ? UNKNOWN : UNRELATED) {
    super(message);
    this.fault = fault;
    this.restoreCause = cause;
  }
}

export class MemoryShortage extends RecoveryFailure {
  constructor(message: string) {
    super('member', message);
  }
}

export function faultOf(error: unknown): RecoveryFault {
  if (error instanceof RecoveryFailure) return error.fault;
  if (error instanceof Discontinuity) return 'source';
  return isDiskFull(error) ? 'member' : 'transient';
}

/** An error of another class comes from the storage or the host. */
export const restoreCauseOf = (error: unknown): RestoreCause =>
  error instanceof RecoveryFailure ? error.restoreCause : UNRELATED;
