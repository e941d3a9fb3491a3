/** The checkers of what Belay reports. They need only the simulation, so every kind of run has them. */
import type { Simulation } from '../../simulation.ts';
import { messages } from './messages.ts';
import { outages } from './outages.ts';
import { resolutions } from './resolutions.ts';

export const STATUS_CHECKERS = { L6: outages, S18: resolutions, MESSAGES: messages } as const;

export function watchStatus(sim: Simulation): void {
  for (const checker of Object.values(STATUS_CHECKERS)) sim.watch(checker({ sim }));
}
