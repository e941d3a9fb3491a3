import { belay } from '../../base/commandLine.ts';
import { needsAttention, nextSteps, nextStepText, summarize } from '../../model/summary.ts';
import type { ApiObject } from '../connection/client.ts';
import { inLine } from '../display/output.ts';
import type { Finding } from './taskFindings.ts';

/** Only warnings, so that a database does not affect the exit code of `belay doctor`. */
export const databaseFindings = (databases: readonly ApiObject[]): readonly Finding[] =>
  databases.flatMap((database): readonly Finding[] => {
    const { namespace, name } = database.metadata;
    const { label, message } = summarize(database);
    if (!needsAttention(label)) return [];
    const describe = belay(namespace, 'describe', 'mongodb', name);
    const [first] = nextSteps(database);
    return [
      {
        level: 'warning',
        about: 'database',
        message: `${namespace}/${name} is ${label}: ${inLine(message)}`,
        fix: first === undefined ? describe : `${inLine(nextStepText(first))}; details: ${describe}`,
      },
    ];
  });
