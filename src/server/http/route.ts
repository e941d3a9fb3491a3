/** Route definitions, which drive registration, authorization, query validation and /openapi.json. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { BelayError } from '../../base/error.ts';
import { formatCount } from '../../base/units.ts';
import { problemsFromIssues } from '../../model/index.ts';
import type { ApiDeps, Identity } from '../deps.ts';
import { type AuditedRoute, auditRequest, noteAudit, withAudit } from './auditRequest.ts';
import { authorize, identityOf } from './authorize.ts';

export type Json = Readonly<Record<string, unknown>>;

/** Undeclared query parameters are refused, so that a misspelt `dryRun` cannot cause a write. */
export interface Parameter {
  readonly name: string;
  readonly in: 'query' | 'header';
  readonly description: string;
  readonly schema: Json;
}

/** `check` validates the body before the handler runs. */
export interface Body {
  readonly schema: Json;
  readonly types: readonly string[];
  readonly required: boolean;
  readonly check?: z.ZodType;
}

export const query = (name: string, description: string, schema: Json = { type: 'string' }): Parameter => ({
  name,
  in: 'query',
  description,
  schema,
});

/** A JSON body that one schema validates and describes. */
export const jsonBody = (check: z.ZodType, required = true): Body => ({
  check,
  required,
  types: ['application/json'],
  schema: z.toJSONSchema(check, { io: 'input' }) as Json,
});

export interface Route extends AuditedRoute {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly parameters?: readonly Parameter[];
  /** Accepts undeclared query parameters, for a URL that another system builds. */
  readonly anyQuery?: true;
  readonly body?: Body;
  /** Overrides the default limit, in bytes. */
  readonly bodyLimit?: number;
  /** Success responses. Errors are always problem+json. */
  readonly answers: Readonly<Record<number, { readonly description: string; readonly schema?: Json }>>;
  /** Returns the response body, or the reply if already sent. */
  readonly handle: (call: Call) => unknown;
}

export interface Call {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  /** Null on public routes. */
  readonly identity: Identity | null;
  readonly query: Readonly<Record<string, string>>;
  readonly body: unknown;
  /** Value of `{name}` in the path. */
  param(name: string): string;
  header(name: string): string | undefined;
}

export function addRoute(app: FastifyInstance, deps: ApiDeps, route: Route): void {
  app.route({
    method: route.method,
    ...(route.bodyLimit === undefined ? {} : { bodyLimit: route.bodyLimit }),
    url: route.path.replace(/\{(\w+)\}/g, ':$1'),
    onRequest: async (request, reply) => {
      // A socket that has closed no longer has an address.
      noteAudit(request, { address: request.ip });
      await authorize(deps, reply, route);
      if (!route.anyQuery) checkQuery(request, route);
    },
    onError: async (request, _reply, error) => noteAudit(request, { detail: error.message }),
    onSend: (_request, reply) => auditRequest(deps, reply, route),
    handler: async (request, reply) => {
      const params = request.params as Readonly<Record<string, string>>;
      const call: Call = {
        request,
        reply,
        identity: identityOf(request),
        query: request.query as Readonly<Record<string, string>>,
        body: checkBody(request.body, route),
        param: (name) => params[name] ?? '',
        header: (name) => request.headers[name] as string | undefined,
      };
      return withAudit(deps, request, route, () => route.handle(call));
    },
  });
}

// ── validation ───────────────────────────────────────────────────────────────────────────────────────────────

function checkQuery(request: FastifyRequest, route: Route): void {
  const known = (route.parameters ?? []).filter((p) => p.in === 'query').map((p) => p.name);
  for (const [name, value] of Object.entries(request.query as Readonly<Record<string, unknown>>)) {
    if (!known.includes(name)) {
      throw new BelayError('Malformed', `unknown query parameter ${name}`, {
        retry: 'never',
        fix: known.length === 0 ? 'remove it' : `available: ${known.join(', ')}`,
      });
    }
    if (typeof value !== 'string')
      throw new BelayError('Malformed', `query parameter ${name} is given twice`, { retry: 'never' });
  }
}

function checkBody(body: unknown, route: Route): unknown {
  if (route.body?.check === undefined) return body;
  const parsed = route.body.check.safeParse(body ?? {});
  if (parsed.success) return parsed.data;
  const problems = problemsFromIssues(parsed.error.issues, body, { namesAt: () => [] });
  throw new BelayError('Invalid', `the request has ${formatCount(problems.length, 'problem')}`, {
    retry: 'never',
    problems,
  });
}

// ── helpers for handlers ───────────────────────────────────────────────────────────────────────────────────────────

export function flag(call: Call, name: string): boolean {
  const value = call.query[name];
  if (value === undefined || value === 'false') return false;
  if (value === 'true') return true;
  throw new BelayError('Malformed', `${name} must be true or false`, { retry: 'never' });
}

export const PAGE_LIMIT = 1000;
const PAGE_DEFAULT = 100;

export function limitOf(call: Call): number {
  const text = call.query['limit'];
  const limit = text === undefined ? PAGE_DEFAULT : Number(text);
  if (Number.isInteger(limit) && limit >= 1 && limit <= PAGE_LIMIT) return limit;
  throw new BelayError('Malformed', `limit must be an integer from 1 to ${PAGE_LIMIT}`, {
    retry: 'never',
  });
}

export function dryRunOf(call: Call): 'validate' | 'plan' | null {
  const value = call.query['dryRun'];
  if (value === undefined || value === 'validate' || value === 'plan') return value ?? null;
  throw new BelayError('Malformed', 'dryRun must be validate or plan', { retry: 'never' });
}
