/** `?dryRun=plan` of a new Rehearsal, and what the plan of an upgrade says about rehearsing it. */

import type { Plan } from '../../../api/preview.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatDuration } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { changeText } from '../../../model/display/rehearsalText.ts';
import { upgradeStep } from '../../../model/mongodb/series.ts';
import { previewRehearsal } from '../../../mongodb/plan/protection/rehearsal/status.ts';
import type { ApiDeps } from '../../deps.ts';
import { getObject } from '../../objects/objects.ts';
import { rehearsalInput, rehearsalOfUpgrade } from '../../objects/rehearsals.ts';

export async function planRehearsal(
  deps: ApiDeps,
  { metadata, spec }: StoredObject<'Rehearsal'>,
): Promise<Omit<Plan, 'changes'>> {
  const { namespace, name } = metadata;
  const database = await getObject(deps, { kind: 'MongoDB', namespace, name: spec.mongodbResourceRef.name });
  return previewRehearsal(...(await rehearsalInput(deps, database, name, spec)));
}

/** For a major upgrade of a replica set. */
export function lastRehearsal(
  deps: Pick<ApiDeps, 'informer' | 'clock'>,
  current: StoredObject<'MongoDB'>,
  version: string,
): Pick<Plan, 'rehearsal'> {
  const { metadata, spec } = current;
  if (spec.type === 'ShardedCluster' || upgradeStep(spec.version, version) !== 'next') return {};
  const last = rehearsalOfUpgrade(deps, current, version);
  const rehearse = belay(metadata.namespace, 'rehearse', metadata.name, '--to', version);
  if (last === undefined)
    return { rehearsal: { message: 'This upgrade has not been rehearsed.', command: rehearse } };
  const { finishedAt = '', toVersion, message, report, state } = last.status ?? {};
  const age = formatDuration(Math.max(0, deps.clock.now() - Date.parse(finishedAt)));
  const [isSame, failed] = [toVersion === version, state === 'Failed'];
  return {
    rehearsal: {
      name: last.metadata.name,
      regressions: report?.verdict === 'Regressions',
      message: `${failed ? 'A rehearsal failed' : 'Rehearsed'} ${age} ago${isSame ? '' : ' with another build'} (${changeText(last.spec, last.status)}): ${message}`,
      command:
        isSame && !failed ? belay(metadata.namespace, 'describe', 'rehearsal', last.metadata.name) : rehearse,
    },
  };
}
