import { type Bytes, GIB, MIB, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';

/** The image has this directory, owned by its user. */
export const DATA_DIRECTORY = '/var/lib/belay';
export const SECRETS_DIRECTORY = '/run/secrets';

/** The memory that the cache leaves free: for Belay itself, and for a restore or the temporary member of a drill. */
export const OWN_MEMORY: Bytes = GIB;
/** With less, the smallest cache leaves too little for a drill. */
export const ADVISED_MEMORY: Bytes = 1.5 * GIB;
/** A build is copied to the volume only if this much is free. */
export const SPACE_FOR_BUILD: Bytes = 2 * GIB;

/** How long the container's own name may take to resolve. */
export const RESOLVE_LIMIT: Millis = 10 * SECOND;
/** The limit of one health check, and of the command that waits for it. */
export const CHECK_LIMIT: Millis = 5 * SECOND;
export const ANSWER_LIMIT: Millis = 7 * SECOND;
/** How long a start waits for the comparison with a storage that does not answer. */
export const COMPARISON_WAIT: Millis = 30 * SECOND;
/** With less free space, mongod or the control plane's store cannot write. */
export const FULL_VOLUME: Bytes = MIB;
/** How often the log follows the first health check, and how often new builds are looked for. */
export const START_POLL: Millis = SECOND;
export const BUILD_POLL: Millis = 5 * SECOND;
/** Each login adds lines to mongod's log, so a check reuses its connections for this long. */
export const LOGIN_REUSE: Millis = MINUTE;
/** Once mongod has stopped, the rest gets this long. A hanging storage can hold it forever. */
export const CLOSE_LIMIT: Millis = 10 * SECOND;
export const STOP_POLL: Millis = 100;
