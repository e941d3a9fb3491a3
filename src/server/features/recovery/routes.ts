import { RECOVERY } from '../../../api/recovery.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { recover } from './service.ts';

export const recoveryRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(RECOVERY, {
    recoverDatabase: ({ key, body, identity, request }) => {
      noteAudit(request, { target: `MongoDB/${body.database}` });
      return recover(deps, key('BackupStorage'), body, identity);
    },
  });
