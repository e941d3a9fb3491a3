/** S16: Every effect has an earlier intent with a reason. */
import type { AgentEffect } from '../agentHooks.ts';
import type { Checker } from '../runContext.ts';

export const intents: Checker = ({ sim }) => ({
  effect: (machine, effect) => {
    const { journal } = sim.installation.disk;
    const id = stepId(effect);
    const fail = (why: string): void =>
      sim.trace.fail('S16', `${machine.name} does ${effect.kind} ${id ?? ''}: ${why}`);
    if (id !== null) {
      const entry = journal.get(id)?.entry;
      if (entry === undefined) fail('no intent was written before');
      else if (entry.reason === '') fail('its intent has no reason');
      return;
    }
    if (effect.kind !== 'publish') return;
    const { clusterUid, member, configVersion } = effect.goalConfig;
    const found = [...journal.values()].some(({ entry }) => {
      const wanted = (entry.detail as { readonly configVersion?: unknown } | null)?.configVersion;
      return (
        entry.clusterUid === clusterUid &&
        entry.target === member &&
        wanted === configVersion &&
        entry.reason !== ''
      );
    });
    if (!found) fail(`no intent to publish ${member} was written before`);
  },
});

function stepId(effect: AgentEffect): string | null {
  if (effect.kind === 'run') return effect.stepId;
  return effect.kind === 'operate' ? effect.operation.id : null;
}
