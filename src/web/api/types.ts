/** Responses of the REST API that are not kinds of src/model. */
export type Role = 'viewer' | 'operator' | 'admin';

export interface Session {
  readonly identity: {
    readonly name: string;
    readonly role: Role;
    readonly grants: Readonly<Record<string, Role>>;
  } | null;
  readonly csrfToken: string | null;
  readonly oidcUrl: string | null;
}

export interface ObjectName {
  readonly namespace: string;
  readonly name: string;
}

export interface List<T> {
  readonly items: readonly T[];
  readonly metadata?: { readonly continue?: string };
}

export interface FieldProblem {
  readonly path: string;
  readonly message: string;
}

export interface Quorum {
  readonly voters: number;
  readonly healthyVoters: number;
  readonly needed: number;
}

export interface PlanStep {
  readonly number: number;
  readonly verb: string;
  readonly targets: readonly string[];
  readonly detail: string;
  readonly impact: string;
  readonly reason: string;
  readonly votes?: { readonly before: Quorum; readonly after: Quorum } | null;
  readonly expected?: { readonly millis: number } | null;
}

export interface Plan {
  readonly destroys?: string;
  readonly changes: readonly { readonly path: string; readonly from: unknown; readonly to: unknown }[];
  readonly steps: readonly PlanStep[];
  readonly refusals: readonly { readonly by: string; readonly detail: string; readonly fix: string }[];
  readonly warnings: readonly FieldProblem[];
  readonly waits?: readonly { readonly on: string; readonly detail: string }[];
  readonly converges: boolean;
}

export interface JournalEntry {
  readonly id: string;
  readonly step: string;
  readonly target: string;
  readonly reason: string;
  readonly at: number;
  readonly outcome: { readonly kind: string; readonly at: number; readonly message: string } | null;
}

export interface TaskAction {
  readonly id: string | null;
  readonly scope: { readonly host?: string; readonly node?: string };
  readonly state: string;
  readonly reason: string;
  readonly message: string;
  readonly deadline: string | null;
  readonly members?: readonly string[];
  readonly primaries?: readonly string[];
}

export interface Task {
  readonly name: string;
  readonly owner: string | null;
  /** Set on the control plane's own tasks. */
  readonly holder: string | null;
  readonly reason: string;
  readonly groups: readonly (readonly TaskAction[])[];
}
