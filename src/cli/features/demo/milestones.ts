/** The creation of a database as a short log, for output that is not a terminal. */

import type { ApiObject } from '../../../api/objects.ts';
import { blocksOf, nextSteps, nextStepText } from '../../../model/display/summary.ts';
import { statusOf } from '../../core/display/status.ts';

/** The milestones that the database has reached, in order, and its blocks with their remedies. */
export function milestones(object: ApiObject): readonly string[] {
  const { members = [], replicaSets = [] } = statusOf(object);
  const all = (reached: (member: (typeof members)[number]) => boolean): boolean =>
    members.length > 0 && members.every(reached);
  const blocks = blocksOf(object.status);
  const lines = [
    all(({ stage = 'planned' }) => stage !== 'planned') &&
      `✔ provisioned ${members.map(({ name }) => name).join(', ')}`,
    all(({ stage = 'planned' }) => stage !== 'planned' && stage !== 'imported') && '✔ deployed MongoDB',
    all(({ state = 'DOWN' }) => state !== 'DOWN') && '✔ started all members',
    ...replicaSets.flatMap(({ name, stage, registered }) => [
      (stage === 'users' || stage === 'ready') && `✔ initiated ${name}`,
      stage === 'ready' && `✔ created the system users of ${name}`,
      registered === true && `✔ added ${name} as a shard`,
    ]),
    ...blocks.map(({ message }) => `! blocked: ${message}`),
    ...(blocks.length === 0 ? [] : nextSteps(object)).map((step) => `  fix: ${nextStepText(step)}`),
  ];
  return lines.filter((line) => line !== false).map((line) => `  ${line}`);
}
