/** The time that majority writes take. It changes with every sample, so it is read from the agents and is not in the status. */
import type { ApiObject } from '../../../api/objects.ts';
import { formatDuration, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import type { Context } from '../../core/context.ts';
import { statusOf } from '../../core/display/status.ts';
import type { Field } from './fields.ts';

/** How long `describe` waits for the agents. A host that has just gone silent must not hold up the description of its fault. */
const PATIENCE: Millis = 2 * SECOND;

/** One field for each primary that has had majority writes in the last minute. */
export async function writeLatencyFields(context: Context, database: ApiObject): Promise<readonly Field[]> {
  const { namespace: ns, name } = database.metadata;
  if (!statusOf(database).members?.some(({ state, external }) => state === 'PRIMARY' && !external)) return [];
  const query = { since: Math.floor(context.now() - 2 * MINUTE) };
  const request = { params: { ns, name }, query, signal: AbortSignal.timeout(PATIENCE) };
  const { members } = await context.client
    .call('GET namespaces/{ns}/mongodb/{name}/samples', request)
    .catch(() => ({ members: [] }));
  return members.flatMap(({ name: member, samples }): readonly Field[] => {
    const latest = samples
      .slice(-MINUTE / SAMPLE_INTERVAL)
      .findLast((sample) => sample.majorityWriteMillis != null);
    const millis = samples.at(-1)?.primary ? latest?.majorityWriteMillis : null;
    return millis == null
      ? []
      : [['Writes', `a majority write takes ${formatDuration(millis)} on ${member}`]];
  });
}
