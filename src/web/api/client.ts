/**
 * The REST client. Pages poll while their tab is visible. Watches would each hold one of the six HTTP/1.1 connections
 * that a browser shares between all tabs.
 */

import { QueryClient, type UseQueryResult, useQuery } from '@tanstack/react-query';
import type { Session } from '../../api/access.ts';
import { type Client, client, type Input, type Reply, type Rest, urlOf } from '../../api/client.ts';
import type { ApiList, ApiObject } from '../../api/objects.ts';
import type { ProblemDocument } from '../../api/problem.ts';
import type { Plurals } from '../../api/resources.ts';
import type { Problem } from '../../base/error.ts';
import { textAt } from '../../model/schema/paths.ts';
import type { ObjectName } from './types.ts';

export class ApiError extends Error {
  /** 0 if there was no response. */
  readonly status: number;
  readonly code: string | undefined;
  readonly fix: string | undefined;
  readonly problems: readonly Problem[];
  readonly losses: ProblemDocument['losses'];

  constructor(status: number, body: Partial<ProblemDocument>) {
    super(body.detail ?? `the control plane answered with status ${status}`);
    this.status = status;
    this.code = body.code;
    this.fix = body.fix;
    this.problems = body.errors ?? [];
    this.losses = body.losses;
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]): boolean =>
  error instanceof ApiError && statuses.includes(error.status);

/** The request may have taken effect, although it has failed. */
export const mayHaveArrived = (error: unknown): boolean =>
  error instanceof ApiError && (error.status === 0 || error.status >= 500);

/** Stops at a denial, since each one is audited, and at an object that was never there. */
const pollEvery =
  (millis: number) =>
  ({ state }: { state: { error: Error | null; data: unknown } }): number | false =>
    hasStatus(state.error, 403) || (hasStatus(state.error, 404) && state.data === undefined) ? false : millis;

// The control plane may be on this machine, so the browser's offline state means nothing.
export const queries = new QueryClient({
  defaultOptions: {
    queries: { retry: false, networkMode: 'always', refetchInterval: pollEvery(2000), gcTime: 10_000 },
    mutations: { networkMode: 'always', gcTime: 0 },
  },
});

export const SESSION = urlOf('GET session', {});

/** Calls a route of `src/api`, such as `GET tokens`. */
export const call: Client = client(async (method, url, { body, headers }) => {
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const response = await fetch(url, {
    method,
    headers: {
      'x-belay-csrf': queries.getQueryData<Session>([SESSION])?.csrfToken ?? '',
      ...(body === undefined ? {} : { 'content-type': type }),
      ...headers,
    },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(method === 'GET' ? 20_000 : 60_000),
  }).catch(() => {
    const fix = method === 'GET' ? undefined : 'check whether the request took effect before you repeat it';
    throw new ApiError(0, { detail: 'the control plane did not respond', fix });
  });
  if (response.ok) return response.status === 204 ? undefined : response.json();
  if (response.status === 401 && url !== SESSION) void queries.invalidateQueries({ queryKey: [SESSION] });
  throw new ApiError(response.status, await response.json().catch(() => ({})));
});

/** The input of a route that names one object. */
export const at = ({ namespace, name }: ObjectName): { params: { ns: string; name: string } } => ({
  params: { ns: namespace, name },
});

export const withoutEmpty = (values: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value));

/** A refusal of one field, which a form shows at that field. */
export const invalidField = (path: string, message: string): ApiError =>
  new ApiError(422, { detail: message, errors: [{ path, message }] });

export const nameTaken = (): ApiError =>
  invalidField('metadata.name', 'is already in use; choose another name');

/** The documents whose creation got no answer, as JSON. */
const unanswered = new Set<string>();

/** Repeating a creation that got no answer returns the object that the first request made, if it made one. */
export async function createObject(
  plural: keyof Plurals,
  ns: string,
  body: unknown,
  acceptLoss?: string,
): Promise<ApiObject> {
  const key = JSON.stringify(body);
  try {
    return await call('POST namespaces/{ns}/{plural}', {
      params: { ns, plural },
      body,
      query: { acceptLoss },
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (mayHaveArrived(error)) unanswered.add(key);
    if (error.code !== 'AlreadyExists') throw error;
    if (!unanswered.delete(key)) throw nameTaken();
    const name = textAt(body, 'metadata', 'name') ?? '';
    return call('GET namespaces/{ns}/{plural}/{name}', { params: { ns, plural, name } });
  }
}

export type DeletionQuery = { readonly deleteBackups?: boolean; readonly acceptLoss?: string | undefined };

/** Deletes the object that the user saw, never a newer one with its name. Status updates in between are retried. */
export async function deleteObject(
  plural: keyof Plurals,
  seen: ObjectName & { readonly uid?: string },
  query: DeletionQuery = {},
  attempts = 5,
): Promise<void> {
  const params = { ...at(seen).params, plural };
  const { metadata } = await call('GET namespaces/{ns}/{plural}/{name}', { params });
  if (metadata.uid !== seen.uid)
    throw new ApiError(409, {
      detail: `${seen.name} has been deleted and created again, so nothing was deleted`,
      fix: 'close this dialog and check the new one',
    });
  try {
    await call('DELETE namespaces/{ns}/{plural}/{name}', {
      params,
      query,
      headers: { 'if-match': metadata.resourceVersion },
    });
  } catch (error) {
    if (attempts === 1 || !hasStatus(error, 412)) throw error;
    await deleteObject(plural, seen, query, attempts - 1);
  }
}

type Seen = Pick<ApiObject, 'metadata'>;

/** The object's present version, unless somebody has replaced or edited it since the user saw it. */
export async function unchangedVersion(plural: keyof Plurals, seen: Seen): Promise<string> {
  const params = { ...at(seen.metadata).params, plural };
  const { metadata } = await call('GET namespaces/{ns}/{plural}/{name}', { params });
  if (metadata.uid === seen.metadata.uid && metadata.generation === seen.metadata.generation)
    return metadata.resourceVersion;
  throw new ApiError(409, {
    detail: `${seen.metadata.name} has changed since this dialog opened, so nothing was saved`,
    fix: 'close this dialog and open it again',
  });
}

/** Patches the object as the user saw it. Status updates in between are retried. */
export async function patchObject(
  plural: keyof Plurals,
  seen: Seen,
  body: object,
  attempts = 5,
): Promise<void> {
  const params = { ...at(seen.metadata).params, plural };
  const headers = { 'if-match': await unchangedVersion(plural, seen) };
  try {
    await call('PATCH namespaces/{ns}/{plural}/{name}', { params, body, headers });
  } catch (error) {
    if (attempts === 1 || !hasStatus(error, 412)) throw error;
    await patchObject(plural, seen, body, attempts - 1);
  }
}

export const documentOf = (kind: string, metadata: ObjectName, spec: object): object => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata,
  spec,
});

/** A form passes the time at which it was opened, so that a repeated request has the same name. */
export const uniqueName = (prefix: string, time = Date.now()): string =>
  `${prefix.slice(0, 40).replace(/[.-]+$/, '')}-${time.toString(36)}`;

/** A Backup, Restore, RestoreDrill, Rehearsal or Operation of a database. */
export const jobOf = (
  kind: string,
  { namespace, name }: ObjectName,
  spec: object = {},
  jobName = uniqueName(name),
): object => documentOf(kind, { namespace, name: jobName }, { mongodbResourceRef: { name }, ...spec });

/** Polls a route. The response is cached under its URL. */
export const useGet = <Key extends keyof Rest & `GET ${string}`>(
  route: Key,
  input: Input<Rest[Key]>,
  millis = 2000,
): UseQueryResult<Reply<Key>> =>
  useQuery({
    queryKey: [urlOf(route, input as never)],
    queryFn: () => call<Key>(route, ...([input] as never)),
    refetchInterval: pollEvery(millis),
  });

/** Polls every page of a list, in one namespace or in all. */
export const useList = <Plural extends keyof Plurals>(
  plural: Plural,
  ns = '',
  enabled = true,
): UseQueryResult<readonly ApiObject<Plurals[Plural]>[]> =>
  useQuery({
    queryKey: [plural, ns, enabled],
    enabled,
    refetchInterval: pollEvery(5000),
    queryFn: async () => {
      const route = ns === '' ? 'GET {plural}' : 'GET namespaces/{ns}/{plural}';
      const items: ApiObject[] = [];
      let next: string | undefined;
      do {
        const page: ApiList = await call(route, {
          params: { ns, plural },
          query: { limit: 1000, continue: next },
        });
        items.push(...page.items);
        next = page.metadata.continue;
      } while (next !== undefined);
      return items as ApiObject<Plurals[Plural]>[];
    },
  });

const RELATED = 'GET namespaces/{ns}/mongodb/{name}/related';
type Related = Reply<typeof RELATED>['items'][number];
type RelatedOf<Kind> = { readonly items: readonly Extract<Related, { kind: Kind }>[] };

/** The server returns only objects of this kind. */
export const useRelated = <Kind extends Related['kind']>(
  database: ObjectName,
  kind: Kind,
): UseQueryResult<RelatedOf<Kind>> =>
  useGet(RELATED, { ...at(database), query: { kind, limit: 1000 } }) as UseQueryResult<RelatedOf<Kind>>;
