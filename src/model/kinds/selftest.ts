/** The marks of `belay selftest`. The value of each is the id of the run. */
import { listAt, textAt } from '../schema/paths.ts';

/** On every object that a run creates. It deletes nothing else, except the backups of its database. */
export const SELFTEST_LABEL = 'belay.dev/selftest';
/** A replica set tag of the first member. Unlike a label, it reaches the control plane from a Kubernetes resource. */
export const SELFTEST_TAG = 'belay-selftest';

/** The run that a MongoDB with this spec belongs to. Alerts and metrics omit such a database. */
export const selftestOf = (spec: unknown): string | undefined =>
  textAt(listAt(spec, 'memberConfig')[0], 'tags', SELFTEST_TAG);
