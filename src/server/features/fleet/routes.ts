import { z } from 'zod';
import { RELATED_KINDS } from '../../../api/fleet.ts';
import { BelayError } from '../../../base/error.ts';
import { HEALTH_LEVELS } from '../../../model/display/fleet.ts';
import { MONGODB_TYPES } from '../../../model/index.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, limitOf, type Parameter, query, type Route } from '../../http/route.ts';
import { presentObject } from '../../objects/present.ts';
import { FleetIndex } from './fleetIndex.ts';

const oneOf = <T extends string>(values: readonly T[]) =>
  z
    .enum(values, `must be one of ${values.join(', ')}`)
    .optional()
    .describe(values.join(', '));

const FLEET = z.object({
  search: z
    .string()
    .max(256, 'must have at most 256 characters')
    .default('')
    .describe('Words that must all occur in the name, namespace, version, labels or hosts'),
  namespace: z.string().optional().describe('Only this namespace'),
  type: oneOf(MONGODB_TYPES),
  health: oneOf(HEALTH_LEVELS),
  offset: z
    .string()
    .regex(/^\d{1,9}$/, 'must be a whole number')
    .transform(Number)
    .default(0)
    .describe('Rows to skip'),
});
const RELATED = z.object({ kind: oneOf(RELATED_KINDS) });

const parametersOf = ({ shape }: z.ZodObject): readonly Parameter[] => [
  ...Object.entries(shape).map(([name, { description }]) => query(name, description)),
  query('limit', 'Maximum number of items', { type: 'integer' }),
];

function parse<T>(schema: z.ZodType<T>, call: Call): T {
  const parsed = schema.safeParse(call.query);
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(({ path, message }) => `${path.join('.')} ${message}`);
  throw new BelayError('Malformed', problems.join('; '), { retry: 'never' });
}

export function fleetRoutes(deps: ApiDeps): readonly Route[] {
  let index: FleetIndex | undefined;
  // Built on first use, so that it costs nothing where the console is not used.
  const fleet = (): FleetIndex => {
    index ??= new FleetIndex(deps.informer);
    return index;
  };
  return [
    {
      method: 'GET',
      path: '/api/v1/fleet',
      id: 'listFleet',
      tag: 'MongoDB',
      summary: 'Summarize databases, most urgent first',
      role: 'viewer',
      scope: 'handler',
      parameters: parametersOf(FLEET),
      answers: { 200: { description: 'items, total, counts by health, and namespaces' } },
      handle: (call) =>
        fleet().page(
          { ...parse(FLEET, call), limit: limitOf(call) },
          namespacesWith(call.identity, 'viewer'),
        ),
    },
    {
      method: 'GET',
      path: '/api/v1/namespaces/{ns}/mongodb/{name}/related',
      id: 'listRelated',
      tag: 'MongoDB',
      summary:
        'List the users, operations, backups, restores, drills and rehearsals that refer to a database',
      role: 'viewer',
      parameters: parametersOf(RELATED),
      answers: { 200: { description: 'items by kind, newest first, and their total' } },
      handle: (call) => {
        const { kind } = parse(RELATED, call);
        const visible = namespacesWith(call.identity, 'viewer');
        const objects = (kind === undefined ? RELATED_KINDS : [kind])
          .flatMap((each) => fleet().related(each, call.param('ns'), call.param('name')))
          .filter(({ metadata }) => visible?.includes(metadata.namespace) !== false);
        return { items: objects.slice(0, limitOf(call)).map(presentObject), total: objects.length };
      },
    },
  ];
}
