/** S8: No secret appears in logs, events, errors, state, reports or unencrypted rows. Every secret contains a canary. */
import { Buffer } from 'node:buffer';
import type { Checker } from '../runContext.ts';
import { CANARY } from '../secrets.ts';

export const canary: Checker = ({ sim }) => {
  const scan = (where: string, value: unknown): void => {
    if (!holds(value)) return;
    const text = JSON.stringify(value);
    const at = text.indexOf(CANARY);
    if (at >= 0) sim.trace.fail('S8', `a secret in ${where}: …${text.slice(Math.max(0, at - 60), at)}`);
  };
  return {
    committed: (plane, { state, ...batch }) => {
      scan(`a write of ${plane}`, batch);
      const record = state === undefined ? undefined : sim.installation.disk.states.get(state.uid);
      if (record?.text.includes(CANARY)) sim.trace.fail('S8', `a secret in a record of ${plane}`);
    },
    logged: (plane, message, fields) => scan(`the log of ${plane}`, [message, fields]),
    end: () => {
      const { disk } = sim.installation;
      scan('objects', [...disk.objects.values()]);
      scan('records', [...disk.states.values()]);
      scan('the journal', [...disk.journal.values()]);
      scan('events', [...disk.events.values()]);
      scan('settings', [...disk.settings.values()]);
      for (const row of disk.sealed.values()) {
        if (Buffer.from(row.sealed).includes(CANARY)) sim.trace.fail('S8', `row ${row.name} is not sealed`);
      }
      for (const machine of sim.machines.values()) {
        scan(`facts of ${machine.name}`, [machine.facts, machine.agent?.items(), machine.agent?.services()]);
        scan(`operations of ${machine.name}`, [...machine.disk.operations.values()]);
      }
    },
  };
};

/** Avoids serialization, because it is called very often. */
function holds(value: unknown): boolean {
  if (typeof value === 'string') return value.includes(CANARY);
  if (typeof value !== 'object' || value === null) return false;
  if (Array.isArray(value)) return value.some(holds);
  for (const key of Object.keys(value)) {
    if (key.includes(CANARY) || holds((value as Readonly<Record<string, unknown>>)[key])) return true;
  }
  return false;
}
