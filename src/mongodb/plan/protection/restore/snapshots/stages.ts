/** What the stages of a snapshot's restore do. */

import type { PlannerInput } from '../../../core/planner.ts';
import type { State } from '../../../core/types.ts';
import { isContinuous } from '../../backup/state.ts';
import { unprotectedText } from '../contents.ts';
import { hasStarted, openingPending, participants } from '../members.ts';
import { onEndpoint, type Stage } from '../stage.ts';
import { withActive } from '../state.ts';
import { switchData } from '../switch.ts';
import type { ActiveRestore } from '../types.ts';
import {
  alterationOf,
  oplogFileOf,
  preparationOf,
  preparationPending,
  preparationWarnings,
  replayOf,
  startPreparation,
  transformedOf,
  unfinishedIndexesOf,
} from './preparation.ts';

/** Switches the members to the prepared directories, and records what their preparation has found. */
function switchToPrepared(input: PlannerInput, restore: ActiveRestore): State {
  const { state } = input;
  const preparation = preparationOf(state, restore.uid);
  const found = preparation === undefined ? [] : preparationWarnings(input, preparation);
  const altered = preparation && isContinuous(input) && alterationOf(input, preparation);
  const warnings = [
    ...(state.restore?.active?.warnings ?? []),
    ...found,
    ...(altered ? [unprotectedText(altered)] : []),
  ];
  const unfinishedIndexes = preparation === undefined ? [] : unfinishedIndexesOf(input, preparation);
  const oplogFile = preparation && oplogFileOf(input, preparation);
  const replay = preparation && replayOf(input, preparation);
  const transformed = preparation && transformedOf(input, preparation);
  return withActive(switchData(input, restore, preparation), {
    warnings,
    ...(oplogFile && { oplogFile }),
    ...(replay && { replay }),
    ...(transformed && { transformed }),
    ...(unfinishedIndexes.length > 0 && { unfinishedIndexes }),
  });
}

export const SNAPSHOT_STAGES: Readonly<Record<'loadSnapshot' | 'openSnapshot' | 'dropIndexes', Stage>> = {
  loadSnapshot: {
    description: 'load the snapshot',
    awaits: (input, { uid }) => preparationPending(input, preparationOf(input.state, uid)),
    busy: ({ state }) => state.restore?.preparation?.members.some((m) => m.state === 'working') === true,
    impact: () => 'the database stays unavailable',
    enter: (input, restore) => {
      const started = participants(input, restore).filter((view) => hasStarted(input, view));
      return startPreparation(input, restore, started);
    },
  },
  openSnapshot: {
    description: 'restart the members on the prepared data',
    awaits: openingPending,
    impact: ({ keeps, before }) =>
      before === 'prepare'
        ? `all members restart; their data is ${keeps === 'directories' ? 'set aside' : 'deleted'}`
        : 'all members restart',
    enter: switchToPrepared,
  },
  dropIndexes: { description: 'drop the indexes that only some shards had finished', tasks: onEndpoint },
};
