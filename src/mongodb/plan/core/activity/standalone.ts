/** What a member is told about the standalone server whose place it takes. */

import type { ConfigInputs } from '../../../../protocol/goalConfig.ts';
import type { LocalServer } from '../../../../protocol/standalone.ts';
import type { State } from '../types.ts';
import { isAdoptionAt } from './adoption.ts';

/** The agent cannot use another user's files, unless it is root. */
export const needsChown = ({ users }: LocalServer): boolean => users !== undefined && users.agent !== 0;

export function standaloneGoalOf(state: State): Pick<ConfigInputs, 'standalone'> {
  const server = state.adoption?.standalone?.server;
  if (server === undefined || !isAdoptionAt(state, 'Moving')) return {};
  const { dataPath, manager } = server;
  const systemd = manager?.kind === 'systemd' && { unit: manager.unit, isUserUnit: manager.isUserUnit };
  const stopsServer = manager === undefined && !needsChown(server);
  return { standalone: { dataPath, stopsServer, ...(systemd && { systemd }) } };
}
