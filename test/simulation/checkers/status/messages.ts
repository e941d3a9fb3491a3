/**
 * MESSAGES: No message repeats a sentence, not even with another member's name in it. The messages in a database's
 * status are short, and leave commands to the remedies.
 */
import type { MongoDBStatus } from '../../../../src/model/index.ts';
import type { Simulation, Watcher } from '../../simulation.ts';

/** About three lines of a terminal. */
const MAX_LENGTH = 300;
/** Shorter phrases, such as `orders-0 is starting`, may be listed for several members. */
const SENTENCE_WORDS = 4;
const COMMAND = /\b(belay|kubectl) [a-z-]|\b(db|rs)\.\w+\(/;

function repetitionIn(message: string): string | null {
  const sentences = message.split(/[.;] | · |\n/).map((text) => text.replace(/\.$/, '').trim());
  const keys = sentences.map((text) =>
    text.split(' ').length < SENTENCE_WORDS ? text : text.replace(/\b[a-z][\w-]*-\d+\b/g, 'MEMBER'),
  );
  const repeated = keys.findIndex((key, index) => key.includes(' ') && keys.indexOf(key) < index);
  return repeated < 0 ? null : `repeats "${sentences[repeated]}"`;
}

function briefnessProblem(message: string): string | null {
  if (COMMAND.test(message)) return 'contains a command';
  return message.length > MAX_LENGTH ? `has ${message.length} characters` : null;
}

export function messages({ sim }: { readonly sim: Simulation }): Watcher {
  const checked = { brief: new Set<string>(), any: new Set<string>() };
  const check = (where: string, message: string | undefined, kind: keyof typeof checked): void => {
    if (message === undefined || checked[kind].has(message)) return;
    checked[kind].add(message);
    const problem = repetitionIn(message) ?? (kind === 'brief' ? briefnessProblem(message) : null);
    if (problem !== null) sim.trace.fail('MESSAGES', `${where} ${problem}: ${message}`);
  };
  return {
    committed: (_, { status = [], events = [] }) => {
      for (const { key, value } of status) {
        const {
          message,
          now,
          conditions = [],
          blocks = [],
          health,
        } = (value ?? {}) as Partial<MongoDBStatus>;
        const kind = key.kind === 'MongoDB' ? 'brief' : 'any';
        check(`the status of a ${key.kind}`, message, kind);
        check('the progress', now, 'any');
        for (const condition of conditions) check(`the condition ${condition.type}`, condition.message, kind);
        for (const block of blocks) check(`the block ${block.reason}`, block.message, kind);
        for (const problem of health?.problems ?? [])
          check(`the problem ${problem.cause}`, problem.message, kind);
      }
      for (const { reason, message } of events) check(`the event ${reason}`, message, 'any');
    },
    alert: ({ type, message }) => check(`the alert ${type}`, message, 'any'),
  };
}
