/** Responses of the REST API that are not kinds. The server, the CLI and the console share these types. */
import type { Problem } from '../base/error.ts';

export type Role = 'admin' | 'operator' | 'viewer';

export interface Session {
  readonly identity: {
    readonly name: string;
    readonly role: Role;
    /** The role per namespace; `*` is the whole installation. */
    readonly grants: Readonly<Record<string, Role>>;
  } | null;
  readonly csrfToken: string | null;
  readonly expiresAt: string | null;
  readonly oidcUrl: string | null;
}

export interface VotesRow {
  readonly voters: number;
  readonly healthyVoters: number;
  readonly needed: number;
}

/** What applications notice of a step. `Other`: only its `impact` tells. */
export type StepEffect = 'None' | 'Restart' | 'Outage' | 'Election' | 'Deletion' | 'Other';

export interface PlanStep {
  readonly number: number;
  readonly verb: string;
  readonly targets: readonly string[];
  readonly detail: string;
  readonly impact: string;
  /** Absent from earlier releases. */
  readonly effect?: StepEffect;
  readonly reason: string;
  /** The replica set's votes before and during the step. */
  readonly votes?: { readonly before: VotesRow; readonly after: VotesRow } | null;
  /** The median of earlier steps, or null without any. Absent for a step that only stores a document. */
  readonly expected?: { readonly millis: number; readonly of: number; readonly bytes?: number } | null;
}

export interface Plan {
  /** The data that a restore destroys. */
  readonly destroys?: string;
  /** The restore keeps that data for an undo. */
  readonly undoable?: boolean;
  /** The backups and restorable times that retention deletes after the change. A warning names them too. */
  readonly deletes?: string;
  readonly changes: readonly { readonly path: string; readonly from: unknown; readonly to: unknown }[];
  readonly steps: readonly PlanStep[];
  readonly refusals: readonly { readonly by: string; readonly detail: string; readonly fix: string }[];
  readonly warnings: readonly Problem[];
  readonly waits?: readonly { readonly on: string; readonly detail: string }[];
  readonly converges: boolean;
  /** For a major upgrade: the result of its last rehearsal, if it has a `name`, and the command to run next. */
  readonly rehearsal?: {
    readonly name?: string;
    readonly regressions?: boolean;
    readonly message: string;
    readonly command: string;
  };
}

export type PlannedSteps = Omit<Plan, 'changes' | 'warnings'>;

/** The response to `dryRun=plan`. */
export interface PlanAnswer extends Plan {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** For an operation: its type and target. */
  readonly about?: string;
  readonly generation: { readonly from: number | null; readonly to: number | null };
}

export interface ActionRow {
  readonly id: string | null;
  readonly scope: {
    readonly host?: string | undefined;
    readonly node?: string | undefined;
    readonly disk?:
      | {
          readonly node?: string | undefined;
          readonly host?: string | undefined;
          readonly id?: string | number | undefined;
          readonly path?: string | undefined;
        }
      | undefined;
  };
  readonly state: 'pending' | 'performed' | 'in_progress';
  /** The requested duration. */
  readonly durationMillis: number;
  readonly reason: string;
  readonly message: string;
  readonly deadline: string | null;
  readonly retryAfter: string | null;
  /** Force mode would grant the action. */
  readonly forceHelps?: boolean;
  readonly members?: readonly string[];
  /** The affected primaries that could step down first. */
  readonly primaries?: readonly string[];
}

export interface TaskRow {
  readonly name: string;
  readonly owner: string | null;
  /** Set for Belay's own locks, which users cannot release: `MongoDB default/orders`. */
  readonly holder?: string | null;
  readonly reason: string;
  readonly mode: string | null;
  readonly priority: number | null;
  readonly maxInFlight?: number;
  readonly stepDown?: boolean;
  readonly createTime: string | null;
  readonly lastRefreshTime: string | null;
  /** The task was not refreshed in time and blocks no other task. */
  readonly stale: boolean;
  readonly retryAfter: string | null;
  readonly groups: readonly (readonly ActionRow[])[];
  /** Present in the reply to `explain`. */
  readonly switch?: SwitchRow;
}

export interface SwitchRow {
  readonly disabled: boolean;
  readonly since?: string | null;
  readonly by?: string | null;
}
