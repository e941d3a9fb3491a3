import { belay } from '../../base/commandLine.ts';
import type { ApiObject } from '../connection/client.ts';
import { inLine } from '../display/output.ts';
import type { StatusRow } from '../display/rows.ts';
import type { Finding } from './taskFindings.ts';

/** Only warnings, so that a database does not affect the exit code of `belay doctor`. */
export const databaseFindings = (databases: readonly ApiObject[]): readonly Finding[] =>
  databases.flatMap(({ metadata: { namespace, name }, status }): readonly Finding[] => {
    const { phase, message = '' } = (status ?? {}) as StatusRow;
    if (phase !== 'Degraded' && phase !== 'Failed') return [];
    return [
      {
        level: 'warning',
        about: 'database',
        message: `${namespace}/${name} is ${phase}: ${inLine(message)}`,
        fix: belay(namespace, 'describe', 'mongodb', name),
      },
    ];
  });
