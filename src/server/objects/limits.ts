/** Finished operations kept per cluster: a year of weekly work. */
export const OPERATIONS_KEPT = 50;
/** Unfinished operations per cluster; guards against runaway scripts. */
export const OPERATIONS_OPEN = 20;
