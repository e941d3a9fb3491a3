import { AUDIT, AUDIT_FILTER } from '../../../api/audit.ts';
import { namespacesWith, requireRole } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement, parseQuery } from '../../http/route.ts';

export const auditRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(AUDIT, {
    listAudit: async (call) => {
      const { namespace, continue: beforeSeq, ...filter } = parseQuery(AUDIT_FILTER, call.request.query);
      if (namespace !== undefined && call.identity !== null)
        requireRole(call.identity, 'admin', namespace, 'List audit records');
      const namespaces = namespace === undefined ? namespacesWith(call.identity, 'admin') : [namespace];
      const limit = call.query('limit');
      const records = await deps.store.audit({ ...filter, namespaces, beforeSeq, limit: limit + 1 });
      const items = records
        .slice(0, limit)
        .map(({ seq, at, ...record }) => ({ id: String(seq), time: new Date(at).toISOString(), ...record }));
      return { items, continue: records.length > limit ? (items.at(-1)?.id ?? null) : null };
    },
  });
