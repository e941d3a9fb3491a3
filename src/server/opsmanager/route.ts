/** Route definitions and paging. */

import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { splitRoute } from '../../api/client.ts';
import type { ApiKey } from '../../api/projects.ts';
import type { DeclaredRoute, Method, ResponseOf, Route, Routes } from '../../api/route.ts';
import type { Json } from '../../api/schema.ts';
import type { LossKind } from '../../base/lossKinds.ts';
import type { ServerDeps } from '../features/pods/pods.ts';
import { ApiError, parse } from '../features/projects/errors.ts';
import { allowsProject } from '../features/projects/keys.ts';
import type { Project } from '../features/projects/projects.ts';
import type { Returned } from '../http/route.ts';

export interface PublicCall {
  readonly deps: ServerDeps;
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  readonly key: ApiKey;
  readonly body: unknown;
  readonly query: Readonly<Record<string, string | undefined>>;
  /** The value of `:name` in the path. */
  readonly param: (name: string) => string;
  /** The audit entry of a successful write. The handler may amend it, and clears `changed` if it wrote nothing. */
  readonly audit: { changed: boolean; namespace?: string; target?: string; detail?: string };
}

export interface ProjectCall extends PublicCall {
  readonly project: Project;
}

/** Every route but a GET declares the kinds that `lossesOf` can list for a request. */
type Declared = { readonly method: 'GET' } | { readonly method: Method; readonly loses: readonly LossKind[] };

export type PublicRoute<Call = PublicCall> = Declared & {
  readonly path: string;
  /** The name in the audit log. */
  readonly action: string;
  /** The response contains secrets: reading it is audited, and refused for read-only keys. */
  readonly secret?: true;
  /** Clients repeat the request while they wait for a lock. */
  readonly polled?: true;
  /** Returns the response body, or undefined for 204. */
  readonly handle: (call: Call) => unknown;
};

/** A route below /groups/:groupId. The key's access to the project has been checked. */
export type ProjectRoute = PublicRoute<ProjectCall>;

/** Refuses a key without access to the project. The audit entry names the project either way. */
export function authorizeProject({ key, audit }: PublicCall, project: Project): void {
  Object.assign(audit, { namespace: project.namespace, target: `Project/${project.id}` });
  const detail = `API key ${key.publicKey} has no access to project ${project.id}`;
  if (!allowsProject(key, project)) throw new ApiError(403, 'USER_CANNOT_ACCESS_GROUP', detail);
}

/** Declares one of Ops Manager's own routes, whose contract is Ops Manager's manual. */
export const route = <Call>(
  declared: 'GET' | Declared,
  path: string,
  action: string,
  handle: (call: Call) => unknown,
): PublicRoute<Call> => ({ ...(declared === 'GET' ? { method: declared } : declared), path, action, handle });

export type ProjectCallOf<R extends Route> = ProjectCall & { readonly body: z.output<R['body']> };

/** Serves a route that `api/` declares. The handler gets the validated body. */
export function serve<R extends DeclaredRoute, Call extends PublicCall>(
  action: string,
  { route, id = action, body, audit, polled, loses = [] }: R,
  handle: (call: Call & { readonly body: z.output<R['body']> }) => Returned<ResponseOf<R>>,
): PublicRoute<Call> {
  const { method, path } = splitRoute(route, '/');
  return {
    method,
    path: path.replace(/\{(\w+)\}/g, ':$1'),
    action: id,
    loses,
    ...(audit === 'secret-read' && { secret: true }),
    ...(polled && { polled }),
    handle: (call) => handle({ ...call, body: (body && parse(body, call.body)) as z.output<R['body']> }),
  };
}

export const serveInProject = <Table extends Routes>(
  table: Table,
  handlers: NoInfer<{
    [Key in keyof Table]: (call: ProjectCallOf<Table[Key]>) => Returned<ResponseOf<Table[Key]>>;
  }>,
): readonly ProjectRoute[] =>
  Object.keys(table).map((key: keyof Table & string) =>
    serve<Table[typeof key], ProjectCall>(key, table[key], handlers[key]),
  );

const DEFAULT_PAGE_SIZE = 100;
const MAX_PAGE_SIZE = 500;
const count = z
  .string()
  .refine((text) => /^\d{1,9}$/.test(text), { error: 'must be a whole number' })
  .optional();
const pageSchema = z.object({ pageNum: count, itemsPerPage: count });

/** The request's URL without its query. */
export const urlOf = ({ request }: PublicCall): string =>
  `${request.protocol}://${request.host}${request.url.split('?')[0]}`;

/** One page of a list. As in Ops Manager, a page number or size of zero means the default. */
export function page(call: PublicCall, items: readonly unknown[]): Json {
  const { query } = call;
  const { pageNum, itemsPerPage } = parse(pageSchema, query);
  const number = Number(pageNum) || 1;
  const size = Math.min(Number(itemsPerPage) || DEFAULT_PAGE_SIZE, MAX_PAGE_SIZE);
  const link = (rel: string, to: number): Json => {
    const search = new URLSearchParams({ ...query, pageNum: String(to), itemsPerPage: String(size) });
    return { rel, href: `${urlOf(call)}?${search}` };
  };
  return {
    totalCount: items.length,
    results: items.slice((number - 1) * size, number * size),
    links: [
      link('self', number),
      ...(number > 1 ? [link('previous', number - 1)] : []),
      ...(number * size < items.length ? [link('next', number + 1)] : []),
    ],
  };
}
