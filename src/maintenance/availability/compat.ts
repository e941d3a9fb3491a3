import { fieldNames, recordFrom } from '../../base/records.ts';

/**
 * Behaviours of YDB's cluster management system (CMS) that Belay does not share by default. A gRPC endpoint or a task
 * can enable them for clients that depend on them.
 */
export const YDB_BEHAVIOUR = {
  /** The nodes of one host are checked independently, so a host lock may cover two VDisks of one group. */
  hostNodesUnseen: true,
  /** An expired lock is kept for twice its duration, then deleted with the task's pending actions. */
  expiryDropsTask: true,
  /** An action that can never be granted stays pending instead of being rejected. */
  impossibleStaysPending: true,
  /** Pending actions block lower priorities even if their task is never refreshed. */
  neverStale: true,
  /** A dry run lists only the actions that would be granted. */
  dryRunHidesPending: true,
  /** A task without pending actions is returned without its options. */
  getForgetsOptions: true,
  /** Weak may be stricter than strong for State Storage with few rings to select. */
  weakRingsBelowStrong: true,
  /** An atomic group with two VDisks of one storage group is rejected even if waiting would help. */
  compositeNeverWaits: true,
  /** Nodes in an unknown state do not count toward the limits. */
  unknownNotCounted: true,
  /** Drained and cordoned nodes do not count toward the limits. */
  cordonedNotCounted: true,
  /** Only a lock on the component itself gives a retry time; otherwise it is five minutes. */
  retryAfterDefaultOnly: true,
  /** A lock with a zero or negative duration is granted and expires at once. */
  emptyDurations: true,
  /** An action is completed by its id, even under another task's uid. */
  completeIgnoresTask: true,
  /** An action blocked by its own task's in-flight limit or atomic group has no reason. */
  capUnexplained: true,
};

export type Compat = Readonly<typeof YDB_BEHAVIOUR>;

/** Belay's default. */
export const BELAY_BEHAVIOUR: Compat = recordFrom(fieldNames(YDB_BEHAVIOUR), () => false);

/** An entry's own `compat` flag overrides the installation's setting. */
export const compatOf = ({ compat }: { readonly compat?: boolean }, installation: Compat): Compat =>
  compat === true ? YDB_BEHAVIOUR : installation;
