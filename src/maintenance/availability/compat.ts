/**
 * Behaviours of YDB's cluster management system (CMS) that Belay does not share by default. A gRPC endpoint or a task
 * can enable them for clients that depend on them.
 */
export interface Compat {
  /** The nodes of one host are checked independently, so a host lock may cover two VDisks of one group. */
  readonly hostNodesUnseen: boolean;
  /** An expired lock is kept for twice its duration, then deleted with the task's pending actions. */
  readonly expiryDropsTask: boolean;
  /** An action that can never be granted stays pending instead of being rejected. */
  readonly impossibleStaysPending: boolean;
  /** Pending actions block lower priorities even if their task is never refreshed. */
  readonly neverStale: boolean;
  /** A dry run lists only the actions that would be granted. */
  readonly dryRunHidesPending: boolean;
  /** A task without pending actions is returned without its options. */
  readonly getForgetsOptions: boolean;
  /** Weak may be stricter than strong for State Storage with few rings to select. */
  readonly weakRingsBelowStrong: boolean;
  /** An atomic group with two VDisks of one storage group is rejected even if waiting would help. */
  readonly compositeNeverWaits: boolean;
  /** Nodes in an unknown state do not count toward the limits. */
  readonly unknownNotCounted: boolean;
  /** Drained and cordoned nodes do not count toward the limits. */
  readonly cordonedNotCounted: boolean;
  /** Only a lock on the component itself gives a retry time; otherwise it is five minutes. */
  readonly retryAfterDefaultOnly: boolean;
  /** A lock with a zero or negative duration is granted and expires at once. */
  readonly emptyDurations: boolean;
  /** An action is completed by its id, even under another task's uid. */
  readonly completeIgnoresTask: boolean;
  /** An action blocked by its own task's in-flight limit or atomic group has no reason. */
  readonly capUnexplained: boolean;
}

/** Belay's default. */
export const BELAY_BEHAVIOUR: Compat = {
  hostNodesUnseen: false,
  expiryDropsTask: false,
  impossibleStaysPending: false,
  neverStale: false,
  dryRunHidesPending: false,
  getForgetsOptions: false,
  weakRingsBelowStrong: false,
  compositeNeverWaits: false,
  unknownNotCounted: false,
  cordonedNotCounted: false,
  retryAfterDefaultOnly: false,
  emptyDurations: false,
  completeIgnoresTask: false,
  capUnexplained: false,
};

/** Matches YDB CMS. */
export const YDB_BEHAVIOUR: Compat = {
  hostNodesUnseen: true,
  expiryDropsTask: true,
  impossibleStaysPending: true,
  neverStale: true,
  dryRunHidesPending: true,
  getForgetsOptions: true,
  weakRingsBelowStrong: true,
  compositeNeverWaits: true,
  unknownNotCounted: true,
  cordonedNotCounted: true,
  retryAfterDefaultOnly: true,
  emptyDurations: true,
  completeIgnoresTask: true,
  capUnexplained: true,
};

/** An entry's own `compat` flag overrides the installation's setting. */
export const compatOf = ({ compat }: { readonly compat?: boolean }, installation: Compat): Compat =>
  compat === true ? YDB_BEHAVIOUR : installation;
