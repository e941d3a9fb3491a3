/** The declaration of a route. Authorization, validation, OpenAPI and the types of handlers and clients derive from it. */

import { z } from 'zod';
import type { Role } from '../base/access.ts';
import type { LossKind } from '../base/lossKinds.ts';

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

export interface Route {
  /** The method and path. A path without a leading slash is relative to the API's base, which is /api/v1/ for REST. */
  readonly route: `${Method} ${string}`;
  /** The name in OpenAPI and in the audit log. It defaults to the route's key in its table. */
  readonly id?: string;
  readonly tag?: string;
  readonly summary: string;
  /** The kinds that `lossesOf` can list for a request. Every route but a GET must declare them. */
  readonly loses?: readonly LossKind[];
  /** The minimum role; `anyone` needs no token. A dry run needs only `viewer`. */
  readonly role: Role | 'anyone';
  /**
   * Where the role is needed: in the `{ns}` of the path (the default if there is one), for the whole installation (the default
   * otherwise), or in any namespace, with the handler checking or filtering by namespace.
   */
  readonly scope?: 'namespace' | 'cluster' | 'handler';
  /** The token of `--metrics-token-file` is accepted too. */
  readonly acceptsMetricsToken?: true;
  /** By default a successful request is recorded as a change, unless it is a GET or a dry run. Denials are always recorded. */
  readonly audit?: 'secret-read' | 'sign-in' | 'none';
  /** Clients repeat the request while they wait for a lock. */
  readonly polled?: true;
  /** Undeclared query parameters are refused, so that a misspelt `dryRun` cannot cause a write. */
  readonly query?: Readonly<Record<string, z.ZodType>>;
  /** Accepts undeclared query parameters, for a URL that another system builds. */
  readonly anyQuery?: true;
  /** The descriptions of request headers. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The body is validated before the handler runs, unless it is a document. */
  readonly body?: z.ZodType;
  readonly optionalBody?: true;
  /** The body is a document in one of these media types. Admission converts and validates it. */
  readonly documentTypes?: readonly string[];
  /** Overrides the default limit, in bytes. */
  readonly bodyLimit?: number | undefined;
  /** Every JSON response has a schema. Errors are not listed, because they are always problem+json. */
  readonly responses: Readonly<Record<number, readonly [description: string, schema?: z.ZodType]>>;
}

/** A changing route without `loses` does not compile. */
export type DeclaredRoute = Route &
  ({ readonly route: `GET ${string}` } | { readonly loses: readonly LossKind[] });

export type Routes = Readonly<Record<string, DeclaredRoute>>;

/** Declares a table of routes, with their default tag in OpenAPI. */
export const routes = <const Table extends Routes>(tag: string, table: Table): Table =>
  Object.fromEntries(Object.entries(table).map(([key, route]) => [key, { tag, ...route }])) as Table;

/** The names of the `{parameters}` in a path. */
export type ParamsOf<Path> = Path extends `${string}{${infer Name}}${infer Rest}`
  ? Name | ParamsOf<Rest>
  : never;

type BodyOf<Response> = Response extends readonly [string, infer Schema] ? z.output<Schema> : undefined;
/** Only a client that sends If-None-Match can get 304, so it is left out by default. */
export type ResponseOf<R extends Pick<Route, 'responses'>, Except = 304> = BodyOf<
  R['responses'][Exclude<keyof R['responses'], Except>]
>;

export const DATABASE = 'namespaces/{ns}/mongodb/{name}';
export const PAGE_LIMIT = 1000;

/** The schema of a query parameter parses its text. Its metadata describes the parameter in OpenAPI. */
export const textParameter = (description: string): z.ZodType<string | undefined> =>
  z.string().optional().describe(description);

export const choiceParameter = <T extends string>(values: readonly T[]): z.ZodType<T | undefined> =>
  z
    .enum(values, `must be one of ${values.join(', ')}`)
    .optional()
    .describe(values.join(', '));

export const flagParameter = (description: string, usual = false): z.ZodType<boolean> =>
  z
    .enum(['true', 'false'], 'must be true or false')
    .transform((text) => text === 'true')
    .default(usual)
    .meta({ description, type: 'boolean', ...(usual && { default: true }) });

export const integerParameter = <Usual extends number | undefined = undefined>(
  description: string,
  minimum = 0,
  maximum = Number.MAX_SAFE_INTEGER,
  usual?: Usual,
): z.ZodType<number | NoInfer<Usual>> =>
  z
    .string()
    .refine(
      (text) => /^\d+$/.test(text) && Number(text) >= minimum && Number(text) <= maximum,
      `must be an integer from ${minimum} to ${maximum}`,
    )
    .optional()
    .transform((text) => (text === undefined ? (usual as Usual) : Number(text)))
    .meta({ description, type: 'integer', minimum, maximum, default: usual });

export const limit = z
  .string()
  .transform(Number)
  .refine(
    (n) => Number.isInteger(n) && n >= 1 && n <= PAGE_LIMIT,
    `must be an integer from 1 to ${PAGE_LIMIT}`,
  )
  .default(100)
  .meta({ description: 'Maximum items per page', type: 'integer', minimum: 1, maximum: PAGE_LIMIT });

export const lineParameter = z
  .string()
  .regex(/^\P{Cc}+$/u, 'must be text without control characters')
  .optional();

export const timeParameter = z.iso
  .datetime({ offset: true, error: 'must be a time such as 2026-01-31T08:00:00Z' })
  .transform(Date.parse)
  .optional();
