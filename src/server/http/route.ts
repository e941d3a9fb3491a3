/** Joins the routes that `api/` declares with their handlers, and serves them. */

import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { z } from 'zod';
import { splitRoute } from '../../api/client.ts';
import type { Method, ResponseOf, Route, Routes } from '../../api/route.ts';
import { invalidInput, malformed } from '../../base/error.ts';
import type { ObjectKey } from '../../engine/store.ts';
import { problemsFromIssues } from '../../model/index.ts';
import type { ApiDeps, Identity } from '../deps.ts';
import { type AuditedRoute, auditRequest, noteAudit, withAudit } from './auditRequest.ts';
import { authorize, identityOf } from './authorize.ts';

export interface Call {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  /** Null on public routes. */
  readonly identity: Identity | null;
  /** Value of `{name}` in the path. */
  param(name: string): string;
  /** The key of the object that the path names. */
  key<Kind extends string>(kind: Kind): ObjectKey<Kind>;
  header(name: string): string | undefined;
}

interface TypedCall<Body, Query> extends Call {
  readonly body: Body;
  /** Throws `Malformed` for an invalid value. */
  query<Name extends keyof Query & string>(name: Name): z.output<Query[Name]>;
}
export type CallOf<R extends Route> = TypedCall<z.output<R['body']>, R['query']>;

export type Returned<Body> = Body | Promise<Body> | ([Body] extends [undefined] ? Promise<void> : never);

/** A handler returns the response body, or the reply if it sends text or a stream. The default status is the lowest declared. */
export type Handlers<Table extends Routes> = {
  readonly [Key in keyof Table]: (
    call: CallOf<Table[Key]>,
  ) => FastifyReply | Returned<ResponseOf<Table[Key], never>>;
};

export interface Endpoint extends AuditedRoute {
  readonly method: Method;
  readonly path: string;
  readonly handle: (call: CallOf<Required<Route>>) => unknown;
}

/** A route without a handler is a type error. */
export const implement = <Table extends Routes>(
  table: Table,
  handlers: NoInfer<Handlers<Table>>,
): readonly Endpoint[] =>
  Object.entries(table).map(([id, route]) => ({
    id,
    ...route,
    ...splitRoute(route.route),
    handle: handlers[id] as Endpoint['handle'],
  }));

export function addRoute(app: FastifyInstance, deps: ApiDeps, route: Endpoint): void {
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
      const given = request.query as typeof params;
      const call: CallOf<Required<Route>> = {
        request,
        reply,
        identity: identityOf(request),
        query: (name) => route.query?.[name] && parseQuery(route.query[name], given[name], name),
        body: checkBody(request.body, route),
        param: (name) => params[name] ?? '',
        key: (kind) => ({ kind, namespace: call.param('ns'), name: call.param('name') }),
        header: (name) => request.headers[name] as string | undefined,
      };
      reply.status(Number(Object.keys(route.responses)[0]));
      const body = await withAudit(deps, request, route, () => route.handle(call));
      // Fastify would not send an empty response to a client that has gone, and the audit record would stay incomplete.
      return body === undefined && reply.statusCode !== 200 ? reply.send() : body;
    },
  });
}

function checkQuery(request: FastifyRequest, route: Route): void {
  const known = Object.keys(route.query ?? {});
  for (const [name, value] of Object.entries(request.query as Readonly<Record<string, unknown>>)) {
    if (!known.includes(name)) {
      const fix = known.length === 0 ? 'remove it' : `available: ${known.join(', ')}`;
      throw malformed(`unknown query parameter ${name}`, fix);
    }
    if (typeof value !== 'string') throw malformed(`query parameter ${name} is given twice`);
  }
}

function checkBody(body: unknown, route: Route): unknown {
  if (route.body === undefined || route.documentTypes !== undefined) return body;
  const parsed = route.body.safeParse(body ?? {});
  if (parsed.success) return parsed.data;
  throw invalidInput('the request', problemsFromIssues(parsed.error.issues, body, { namesAt: () => [] }));
}

/** Parses the whole query, or the parameter `name`. */
export function parseQuery<T>(schema: z.ZodType<T>, value: unknown, name?: string): T {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(({ path, message }) => `${name ?? path.join('.')} ${message}`);
  throw malformed(problems.join('; '));
}
