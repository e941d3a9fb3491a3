/**
 * The REST client. Pages poll while their tab is visible. Watches would each hold one of the six HTTP/1.1 connections
 * that a browser shares between all tabs.
 */

import {
  QueryClient,
  type UseMutationResult,
  type UseQueryResult,
  useMutation,
  useQuery,
} from '@tanstack/react-query';
import type { Session } from '../../api/access.ts';
import type { Problem } from '../../base/error.ts';
import type { List, ObjectName } from './types.ts';

export class ApiError extends Error {
  /** 0 if there was no response. */
  readonly status: number;
  readonly fix: string | undefined;
  readonly problems: readonly Problem[];

  constructor(status: number, body: { detail?: string; fix?: string; errors?: readonly Problem[] }) {
    super(body.detail ?? `the control plane answered with status ${status}`);
    this.status = status;
    this.fix = body.fix;
    this.problems = body.errors ?? [];
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]): boolean =>
  error instanceof ApiError && statuses.includes(error.status);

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

export async function request<T>(
  method: string,
  path: string,
  body?: unknown,
  headers: Readonly<Record<string, string>> = {},
): Promise<T> {
  const response = await fetch(`/api/v1${path}`, {
    method,
    headers: {
      'x-belay-csrf': queries.getQueryData<Session>(['/session'])?.csrfToken ?? '',
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      ...headers,
    },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(method === 'GET' ? 20_000 : 60_000),
  }).catch(() => {
    const fix = method === 'GET' ? undefined : 'check whether the request took effect before you repeat it';
    throw new ApiError(0, { detail: 'the control plane did not respond', fix });
  });
  if (response.ok) return response.status === 204 ? (undefined as T) : response.json();
  if (response.status === 401 && path !== '/session')
    void queries.invalidateQueries({ queryKey: ['/session'] });
  throw new ApiError(response.status, await response.json().catch(() => ({})));
}

export const get = <T>(path: string): Promise<T> => request('GET', path);

/** Empty values are omitted. */
export const withQuery = (path: string, values: Readonly<Record<string, string | undefined>>): string =>
  `${path}?${new URLSearchParams(Object.entries(values).flatMap(([key, value]) => (value ? [[key, value]] : [])))}`;

export const collectionPath = (plural: string, namespace: string): string =>
  `/namespaces/${encodeURIComponent(namespace)}/${plural}`;
export const objectPath = (plural: string, { namespace, name }: ObjectName): string =>
  `${collectionPath(plural, namespace)}/${encodeURIComponent(name)}`;

/** Deletes the object that the user saw, never a newer one with its name. Status updates in between are retried. */
export async function deleteObject(
  plural: string,
  seen: ObjectName & { readonly uid?: string },
  query = '',
  attempts = 5,
): Promise<void> {
  const path = objectPath(plural, seen);
  const { metadata } = await get<{ metadata: { uid: string; resourceVersion: string } }>(path);
  if (metadata.uid !== seen.uid)
    throw new ApiError(409, {
      detail: `${seen.name} has been deleted and created again, so nothing was deleted`,
      fix: 'close this dialog and check the new one',
    });
  try {
    await request('DELETE', path + query, undefined, { 'if-match': metadata.resourceVersion });
  } catch (error) {
    if (attempts === 1 || !hasStatus(error, 412)) throw error;
    await deleteObject(plural, seen, query, attempts - 1);
  }
}

export const documentOf = (kind: string, metadata: ObjectName, spec: object): object => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata,
  spec,
});

export const uniqueName = (prefix: string): string =>
  `${prefix.slice(0, 40).replace(/[.-]+$/, '')}-${Date.now().toString(36)}`;

/** A Backup, Restore, RestoreDrill, Rehearsal or Operation of a database. */
export const jobOf = (kind: string, { namespace, name }: ObjectName, spec: object = {}): object =>
  documentOf(kind, { namespace, name: uniqueName(name) }, { mongodbResourceRef: { name }, ...spec });

export const useGet = <T>(path: string, millis = 2000): UseQueryResult<T> =>
  useQuery({ queryKey: [path], queryFn: () => get<T>(path), refetchInterval: pollEvery(millis) });

/** Every page of a list. Null disables the query. */
export const useList = <T>(path: string | null): UseQueryResult<readonly T[]> =>
  useQuery({
    queryKey: [path],
    enabled: path !== null,
    refetchInterval: pollEvery(5000),
    queryFn: async () => {
      const items: T[] = [];
      let next: string | undefined;
      do {
        const page = await get<List<T>>(withQuery(path!, { limit: '1000', continue: next }));
        items.push(...page.items);
        next = page.metadata?.continue;
      } while (next !== undefined);
      return items;
    },
  });

export const useRelated = <T extends { kind: string }>(
  database: ObjectName,
  kind: T['kind'],
): UseQueryResult<List<T>> => useGet(`${objectPath('mongodb', database)}/related?kind=${kind}&limit=1000`);

/** A write, after which the page's data is read again. */
export const useAction = <Input = void, Output = unknown>(
  mutationFn: (input: Input) => Promise<Output>,
  onDone?: () => void,
): UseMutationResult<Output, Error, Input> =>
  useMutation({
    mutationFn,
    onSuccess: () => {
      onDone?.();
      void queries.invalidateQueries();
    },
  });
