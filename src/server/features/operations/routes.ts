import { belay } from '../../../base/commandLine.ts';
import { BelayError } from '../../../base/error.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { isRehearsalOpen } from '../../../model/kinds/rehearsal.ts';
import { CANCEL_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import { isUnfinished } from '../../../mongodb/plan/protection/backup/catalog.ts';
import type { ApiDeps } from '../../deps.ts';
import type { Route } from '../../http/route.ts';
import { changeObject } from '../../objects/objects.ts';
import { presentObject } from '../../objects/present.ts';

export const cancelRoutes = (deps: ApiDeps): readonly Route[] => [
  cancelRoute(deps, 'Backup', 'backup'),
  cancelRoute(deps, 'Rehearsal', 'rehearsal'),
];

const isOpen = (job: StoredObject<'Backup' | 'Rehearsal'>): boolean =>
  job.kind === 'Backup' ? isUnfinished(job.status ?? {}) : isRehearsalOpen(job.status);

const cancelRoute = (deps: ApiDeps, kind: 'Backup' | 'Rehearsal', noun: string): Route => ({
  method: 'POST',
  path: `/api/v1/namespaces/{ns}/${noun}s/{name}/cancel`,
  id: `cancel${kind}`,
  tag: kind,
  summary: `Cancel a queued or running ${noun}`,
  role: 'operator',
  answers: { 202: { description: 'It will stop', schema: { $ref: `#/components/schemas/${kind}` } } },
  handle: async (call) => {
    const key = { kind, namespace: call.param('ns'), name: call.param('name') } as const;
    const object = await changeObject(deps, key, (job) => {
      if (!isOpen(job))
        throw new BelayError('Refused', `${noun} ${key.name} has ended: ${job.status?.state}`, {
          retry: 'never',
          fix: `to remove it, run ${belay(key.namespace, 'delete', noun, key.name)}`,
        });
      return {
        annotations: {
          [CANCEL_ANNOTATION]: call.identity?.name ?? 'unknown',
          ...job.metadata.annotations,
        },
      };
    });
    return call.reply.status(202).send(object === null ? undefined : presentObject(object));
  },
});
