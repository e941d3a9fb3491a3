/** The audit log. */

import { z } from 'zod';
import { AUDIT_TYPES } from '../base/access.ts';
import { choiceParameter, limit, lineParameter, routes, timeParameter } from './route.ts';
import { list, named, object, text, timestamp } from './schema.ts';

export const AUDIT_FILTER = z.object({
  namespace: lineParameter.describe('Only this namespace'),
  actor: lineParameter.describe('Name of a token or user'),
  type: choiceParameter(AUDIT_TYPES),
  target: lineParameter.describe(
    'Kind/name, or a name of any kind. MongoDB/orders includes the objects of that database, such as its restores',
  ),
  since: timeParameter.describe('Earliest time (RFC 3339)'),
  until: timeParameter.describe('Only records before this time (RFC 3339)'),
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
  api: z.enum(['rest', 'grpc', 'ops-manager', 'mcp', 'control-plane']),
  type: z.enum(AUDIT_TYPES),
  actor: text.nullable().describe('Null if the caller was not authenticated.'),
  credential: text.nullable().describe('Id of the token, key or session.'),
  address: text,
  action: text,
  namespace: text.nullable(),
  target: text.describe('Kind/name, or a request path.'),
  regarding: text.nullable().describe('MongoDB/name, if the target is an object of that database.'),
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
