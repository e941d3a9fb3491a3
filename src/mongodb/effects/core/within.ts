/** How long the control plane waits for a step and its commands: longer than MongoDB itself waits in them. */
import { type Millis, SECOND } from '../../../base/units.ts';
import type { ReplSetConfig } from '../../../protocol/facts.ts';
import { reconfigLimit } from '../../../protocol/reconfigLimit.ts';

export { OBSERVATION_LIMIT, within } from '../../../base/within.ts';

/** MongoDB's own wait for a silent member's heartbeat, a secondary's catch-up or an election. */
const USUAL_WAIT: Millis = 10 * SECOND;
/** A router searches 15 to 20 s for the primary of a replica set, and only then says which one has none. */
const ROUTER_WAIT: Millis = 20 * SECOND;
/** MongoDB's own waits, by the kind of a command or step. */
const SERVER_WAITS: Readonly<Record<string, Millis>> = {
  // A member keeps looking for itself among the names of the configuration.
  initiate: 30 * SECOND,
  // mongod starts twice.
  returnFiles: 60 * SECOND,
  addShard: ROUTER_WAIT,
  changeShard: ROUTER_WAIT,
  setFcv: ROUTER_WAIT,
  restoreConfigSettings: reconfigLimit({}),
};
/** The extra time for the login, and for the reads before and after the command. */
const COMMAND_MARGIN: Millis = 5 * SECOND;
const LEAST_EFFECT_LIMIT: Millis = 30 * SECOND;

export const commandLimit = (command: { readonly kind: string; readonly maxTimeMillis?: Millis }): Millis =>
  Math.max(SERVER_WAITS[command.kind] ?? USUAL_WAIT, command.maxTimeMillis ?? 0) + COMMAND_MARGIN;

/** The time limit of an effect. It is longer than that of the step's command, so it only catches a hung channel. */
export function effectLimit({
  kind,
  config,
}: {
  readonly kind: string;
  readonly config?: ReplSetConfig;
}): Millis {
  const command = { kind, ...(config && { maxTimeMillis: reconfigLimit(config) }) };
  return Math.max(LEAST_EFFECT_LIMIT, commandLimit(command) + COMMAND_MARGIN);
}
