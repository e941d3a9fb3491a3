/** The inputs and the result of `runMigration`. */
import type { MongoClient } from 'mongodb';
import type { Bytes, Millis } from '../base/units.ts';
import type { MigrationProgress, SourceWrites } from '../protocol/migrationProgress.ts';
import type { DatabaseSelection } from './catalog/databases.ts';
import type { WriteMark } from './feed/types.ts';

export interface MigrationGoal {
  /** A return to `follow` cancels a cutover. From the stage `finishing` on, only the next run notices it. */
  readonly phase: 'follow' | 'cutover';
  /** The cutover also waits until the recent writers have disconnected, and the index builds have ended. */
  readonly waitsForClients?: boolean | undefined;
  /** Namespaces, or `DATABASE.*`, whose writes do not hold up the cutover. */
  readonly ignoredWrites?: readonly string[] | undefined;
  /** Limits the reads of the copy and the verification. Following changes is not limited. */
  readonly bytesPerSecond?: Bytes | undefined;
}

export interface MigrationInput {
  /** Names the checkpoint in the target. A run with the same id resumes it, and stops the earlier run. */
  readonly id: string;
  /** Names the process. A run with another name first waits for the earlier run's lease to end. */
  readonly runner: string;
  /** Only read. The caller closes both clients. */
  readonly source: MongoClient;
  /** Finds the primary by itself, or is connected to a router. Its user has the roles of `databaseAdmin`, and `clusterManager`. */
  readonly target: MongoClient;
  readonly databases: DatabaseSelection;
  /** Asked at least every second. */
  readonly goal: () => MigrationGoal;
  /** Called about once a second, and when the stage changes. */
  readonly report: (progress: MigrationProgress) => void;
  readonly signal: AbortSignal;
  /** How long the run retries without progress before it fails with `MigrationStalled`. */
  readonly stallLimit?: Millis;
}

export interface MigrationResult {
  /** The target has every write before this mark. `activitySince` reports the later ones. */
  readonly mark: WriteMark;
  readonly collections: number;
  readonly bytes: Bytes;
  /** The clients and index builds that could still change the source. */
  readonly risks?: SourceWrites;
}
