import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatList } from '../../../base/units.ts';
import { needsAttention, nextSteps, nextStepText, summarize } from '../../../model/display/summary.ts';
import { statusOf } from '../../core/display/status.ts';
import { inLine } from '../../core/output.ts';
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

/** One warning for each release, because a whole fleet may be behind it. */
export function updateFindings(databases: readonly ApiObject[]): readonly Finding[] {
  const byRelease = Map.groupBy(databases, (database) => statusOf(database).newerVersion);
  return [...byRelease].flatMap(([version, behind]): readonly Finding[] => {
    if (version === undefined) return [];
    const names = behind.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
    return [
      {
        level: 'warning',
        about: 'version',
        message: `the patch release ${version} can be installed for ${formatList(names)}`,
        fix: `read its release notes, set spec.version to ${version}, and preview the restarts with belay plan`,
      },
    ];
  });
}
