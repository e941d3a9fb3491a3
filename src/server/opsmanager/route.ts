/** Route definitions and paging. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { ApiKey } from '../../api/projects.ts';
import type { ApiDeps } from '../deps.ts';
import { parse } from '../features/projects/errors.ts';
import type { Project } from '../features/projects/projects.ts';
import type { Json } from '../http/route.ts';

export interface PublicCall {
  readonly deps: ApiDeps;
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

export interface PublicRoute<Call = PublicCall> {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  /** The name in the audit log. */
  readonly action: string;
  /** The response contains secrets: reading it is audited, and refused for read-only keys. */
  readonly secret?: true;
  /** Clients repeat the request while they wait for a lock. */
  readonly polled?: true;
  /** Returns the response body, or undefined for 204. */
  readonly handle: (call: Call) => unknown;
}

/** A route below /groups/:groupId. The key's access to the project has been checked. */
export type ProjectRoute = PublicRoute<ProjectCall>;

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

/** As in Ops Manager, zero means the default. */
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
