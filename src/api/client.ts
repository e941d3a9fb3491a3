/** Calls a route by its method and path. Only the types of the routes are imported, so that a client loads no schema. */
import type { z } from 'zod';
import type { DeepReadonly } from '../model/schema/fields.ts';
import type { PlanAnswer } from './preview.ts';
import type { RestRoute } from './rest.ts';
import type { Method, ParamsOf, ResponseOf, Route } from './route.ts';

type Declared = Pick<Route, 'route' | 'responses'>;
type Value = string | number | boolean | undefined;

/** Routes by their method and path. */
export type Contract<R extends Declared> = { [Each in R as Each['route']]: Each };
export type Rest = Contract<RestRoute>;

export type Input<R extends Declared> = ([ParamsOf<R['route']>] extends [never]
  ? unknown
  : { readonly params: Readonly<Record<ParamsOf<R['route']>, string>> }) &
  (R extends { body: infer Body } ? { readonly body: DeepReadonly<z.input<Body>> } : unknown) & {
    readonly query?: R extends { query: infer Query } ? { readonly [Name in keyof Query]?: Value } : never;
    readonly headers?: Readonly<Record<string, string>>;
  };

/** The response to a request without `dryRun=plan`. */
export type Output<R extends Declared> = Exclude<ResponseOf<R>, PlanAnswer>;

/** The request body and the response of a REST route. */
export type BodyOf<Key extends keyof Rest> = Input<Rest[Key]> extends { body: infer Body } ? Body : never;
export type Reply<Key extends keyof Rest> = Output<Rest[Key]>;

/** `Options` are further fields of the input that the transport reads, such as an abort signal. */
export interface Client<Api extends Record<keyof Api, Declared> = Rest, Options = unknown> {
  <Key extends keyof Api>(
    route: Key,
    input: Input<Api[Key]> & Options & { readonly query: { readonly dryRun: 'plan' } },
  ): Promise<PlanAnswer>;
  <Key extends keyof Api>(
    route: Key,
    ...input: object extends Input<Api[Key]> ? [(Input<Api[Key]> & Options)?] : [Input<Api[Key]> & Options]
  ): Promise<Output<Api[Key]>>;
}

interface AnyInput {
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, Value>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

/** Sends a request and returns its JSON response, or undefined if there is none. The URL has a path and a query. */
export type Transport<Options> = (
  method: Method,
  url: string,
  input: AnyInput & Partial<Options>,
) => Promise<unknown>;

export function splitRoute(route: string, base = '/api/v1/'): { method: Method; path: string } {
  const [method, path] = route.split(' ') as [Method, string];
  return { method, path: path.startsWith('/') ? path : base + path };
}

export function urlOf(route: string, { params = {}, query = {} }: AnyInput, base?: string): string {
  const path = splitRoute(route, base).path.replace(/\{(\w+)\}/g, (_, name) =>
    encodeURIComponent(params[name] ?? ''),
  );
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(String(value).toWellFormed())}`,
  );
  return pairs.length === 0 ? path : `${path}?${pairs.join('&')}`;
}

/** Responses are not validated, because the control plane may be of an earlier or later release. */
export const client = <Api extends Record<keyof Api, Declared> = Rest, Options = unknown>(
  transport: Transport<Options>,
  base?: string,
): Client<Api, Options> =>
  ((route: string, input: AnyInput & Partial<Options> = {}) =>
    transport(splitRoute(route).method, urlOf(route, input, base), input)) as Client<Api, Options>;
