import { z } from 'zod';
import { AUDIT_TYPES } from '../../../base/access.ts';
import { BelayError } from '../../../base/error.ts';
import { namespacesWith, requireRole } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, limitOf, query, type Route } from '../../http/route.ts';

const text = z
  .string()
  .regex(/^\P{Cc}+$/u, 'must be text without control characters')
  .optional();
const time = z.iso
  .datetime({ offset: true, error: 'must be a time such as 2026-01-31T08:00:00Z' })
  .transform(Date.parse)
  .optional();

const FILTER = z.object({
  namespace: text.describe('Only this namespace'),
  actor: text.describe('Name of a token or user'),
  type: z
    .enum(AUDIT_TYPES, `must be one of ${AUDIT_TYPES.join(', ')}`)
    .optional()
    .describe(AUDIT_TYPES.join(', ')),
  target: text.describe('Kind/name, such as MongoDB/orders'),
  since: time.describe('Earliest time (RFC 3339)'),
  until: time.describe('Only records before this time (RFC 3339)'),
  continue: z
    .string()
    .regex(/^\d{1,15}$/, 'must come from the previous page')
    .transform(Number)
    .optional()
    .describe('Continuation token from the previous page'),
});

export const auditRoute = (deps: ApiDeps): Route => ({
  method: 'GET',
  path: '/api/v1/audit',
  id: 'listAudit',
  tag: 'access',
  summary: 'List audit records, newest first',
  role: 'admin',
  scope: 'handler',
  parameters: [
    ...Object.entries(FILTER.shape).map(([name, { description = name }]) => query(name, description)),
    query('limit', 'Maximum items per page', { type: 'integer' }),
  ],
  answers: { 200: { description: 'items, and continue if there are more' } },
  handle: (call) => listAudit(deps, call),
});

async function listAudit({ store }: ApiDeps, call: Call): Promise<unknown> {
  const parsed = FILTER.safeParse(call.query);
  if (!parsed.success) {
    const problems = parsed.error.issues.map(({ path, message }) => `${path.join('.')} ${message}`);
    throw new BelayError('Malformed', problems.join('; '), { retry: 'never' });
  }
  const { namespace, continue: beforeSeq, ...filter } = parsed.data;
  if (namespace !== undefined && call.identity !== null)
    requireRole(call.identity, 'admin', namespace, 'List audit records');
  const namespaces = namespace === undefined ? namespacesWith(call.identity, 'admin') : [namespace];
  const limit = limitOf(call);
  const records = await store.audit({ ...filter, namespaces, beforeSeq, limit: limit + 1 });
  const items = records
    .slice(0, limit)
    .map(({ seq, at, ...record }) => ({ id: String(seq), time: new Date(at).toISOString(), ...record }));
  return { items, continue: records.length > limit ? items.at(-1)?.id : null };
}
