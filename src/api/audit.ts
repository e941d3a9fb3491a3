/** The audit log. */

import { z } from 'zod';
import { AUDIT_TYPES } from '../base/access.ts';
import { choiceParameter, limit, routes } from './route.ts';
import { list, named, object, text, timestamp } from './schema.ts';

const line = z
  .string()
  .regex(/^\P{Cc}+$/u, 'must be text without control characters')
  .optional();
const time = z.iso
  .datetime({ offset: true, error: 'must be a time such as 2026-01-31T08:00:00Z' })
  .transform(Date.parse)
  .optional();

export const AUDIT_FILTER = z.object({
  namespace: line.describe('Only this namespace'),
  actor: line.describe('Name of a token or user'),
  type: choiceParameter(AUDIT_TYPES),
  target: line.describe('Kind/name, such as MongoDB/orders'),
  since: time.describe('Earliest time (RFC 3339)'),
  until: time.describe('Only records before this time (RFC 3339)'),
  continue: z
    .string()
    .regex(/^\d{1,15}$/, 'must come from the previous page')
    .transform(Number)
    .optional()
    .describe('Continuation token from the previous page'),
});

const entry = named('AuditRecord', {
  id: text,
  time: timestamp,
  api: z.enum(['rest', 'grpc', 'ops-manager', 'mcp']),
  type: z.enum(AUDIT_TYPES),
  actor: text.nullable().describe('Null if the caller was not authenticated.'),
  credential: text.nullable().describe('Id of the token, key or session.'),
  address: text,
  action: text,
  namespace: text.nullable(),
  target: text.describe('Kind/name, or a request path.'),
  detail: text,
});

export const AUDIT = routes('access', {
  listAudit: {
    route: 'GET audit',
    summary: 'List audit records, newest first',
    role: 'admin',
    scope: 'handler',
    query: { ...AUDIT_FILTER.shape, limit },
    responses: { 200: ['One page', object({ items: list(entry), continue: text.nullable() })] },
  },
});
