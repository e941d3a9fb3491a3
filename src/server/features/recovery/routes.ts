import { RECOVERY } from '../../../api/recovery.ts';
import { check } from '../../../base/error.ts';
import type { ApiDeps } from '../../deps.ts';
import { fieldsText, noteAudit } from '../../http/auditRequest.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { approverText } from '../../objects/storageApproval.ts';
import { approveStorage, listApprovals } from './approvals.ts';
import { recover } from './service.ts';

export const recoveryRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(RECOVERY, {
    recoverDatabase: async ({ key, body, identity: by, request, query }) => {
      check(by !== null, 'recovery', 'the route needs a role');
      const { database, document, pending: _, dryRun, ...options } = body;
      const storage = key('BackupStorage');
      const fields = { storage: storage.name, ...options, ...(document && { document: 'given' }) };
      noteAudit(request, { target: `MongoDB/${database}`, detail: fieldsText(fields) });
      const actor = { api: 'rest', actor: by.name, credential: by.id, address: request.ip } as const;
      const recovery = await recover(deps, storage, body, { by, actor }, query('acceptLoss'));
      const { backup, time, users } = recovery;
      const detail = fieldsText({ ...fields, ...(!body.takeOver && { backup, time }), users });
      noteAudit(request, { detail, skip: dryRun === true });
      return recovery;
    },
    listStorageApprovals: async ({ identity }) => ({ items: await listApprovals(deps, identity) }),
    approveStorage: async ({ key, identity, request }) => {
      check(identity !== null, 'recovery', 'the route needs a role');
      const storage = await getObject(deps, key('BackupStorage'));
      const approved = await approveStorage(deps, storage, approverText(identity, deps.clock.now()));
      noteAudit(request, { detail: approved.location });
      return approved;
    },
  });
