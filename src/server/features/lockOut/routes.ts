import { LOCK_OUT } from '../../../api/lockOut.ts';
import { check } from '../../../base/error.ts';
import { namespacesWith, requireRole } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { fieldsText, noteAudit } from '../../http/auditRequest.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { listAccess } from './list.ts';
import { lockOut } from './service.ts';

export const lockOutRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(LOCK_OUT, {
    listAccess: async ({ identity, query }) => {
      check(identity !== null, 'access', 'the route needs a token');
      const namespace = query('namespace');
      if (namespace !== undefined) requireRole(identity, 'admin', namespace, 'list who has access');
      return listAccess(deps, namespace === undefined ? namespacesWith(identity, 'admin') : [namespace]);
    },
    lockOut: ({ body, identity, query, request }) => {
      check(identity !== null, 'access', 'the route needs a token');
      noteAudit(request, { detail: fieldsText(body) });
      const actor = { actor: identity.name, credential: identity.id, address: request.ip };
      return lockOut(deps, body, {
        identity,
        isPlan: query('dryRun') !== undefined,
        audit: (entry) =>
          deps.audit.record({ api: 'rest', type: 'change', action: 'lockOut', ...actor, ...entry }),
      });
    },
  });
