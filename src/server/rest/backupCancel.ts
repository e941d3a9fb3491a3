import { belay } from '../../base/commandLine.ts';
import { BelayError } from '../../base/error.ts';
import { CANCEL_ANNOTATION } from '../../mongodb/effects/core/names.ts';
import { isUnfinished } from '../../mongodb/plan/protection/backup/catalog.ts';
import { changeObject } from '../admission/objects.ts';
import type { ApiDeps } from '../deps.ts';
import { presentObject } from './present.ts';
import type { Route } from './routes.ts';

export const cancelBackupRoute = (deps: ApiDeps): Route => ({
  method: 'POST',
  path: '/api/v1/namespaces/{ns}/backups/{name}/cancel',
  id: 'cancelBackup',
  tag: 'Backup',
  summary: 'Cancel a queued or running backup',
  role: 'operator',
  answers: { 202: { description: 'It will stop', schema: { $ref: '#/components/schemas/Backup' } } },
  handle: async (call) => {
    const key = { kind: 'Backup', namespace: call.param('ns'), name: call.param('name') } as const;
    const object = await changeObject(deps, key, (backup) => {
      const status = backup.status ?? {};
      if (!isUnfinished(status))
        throw new BelayError('Refused', `backup ${key.name} has ended: ${status.state}`, {
          retry: 'never',
          fix: `to remove it, run ${belay(key.namespace, 'delete', 'backup', key.name)}`,
        });
      return {
        annotations: {
          [CANCEL_ANNOTATION]: call.identity?.name ?? 'unknown',
          ...backup.metadata.annotations,
        },
      };
    });
    return call.reply.status(202).send(object === null ? undefined : presentObject(object));
  },
});
