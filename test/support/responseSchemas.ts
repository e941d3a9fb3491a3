/** Compares responses with the published OpenAPI document, and with src/api/opsManager.ts. */
import { readFileSync } from 'node:fs';
import { Ajv2020, type ErrorObject } from 'ajv/dist/2020.js';
import { splitRoute } from '../../src/api/client.ts';
import { IMPORT_RECORD, jobSchema, PROJECT, projectObjectRoutes } from '../../src/api/opsManager.ts';
import type { Route } from '../../src/api/route.ts';
import { openApiDocument } from '../../src/server/http/openapi.ts';
import type { Endpoint } from '../../src/server/http/route.ts';

export interface SentResponse {
  readonly method: string;
  /** As in OpenAPI, with `{parameters}`. */
  readonly path: string;
  readonly status: number;
  readonly type: string;
  readonly payload: unknown;
}

// The published schemas allow further fields. Here a field that is not described is a fault.
function load(document: string) {
  const { paths, components } = JSON.parse(document, (_, value) =>
    value?.type === 'object' && value.properties ? { additionalProperties: false, ...value } : value,
  );
  const ajv = new Ajv2020({
    strict: false,
    validateFormats: false,
    validateSchema: false,
    inlineRefs: false,
    code: { optimize: false },
  }).addSchema({ components }, 'api');
  return { paths, ajv };
}

const OPS_MANAGER = '/api/public/v1.0';

/** Describes the routes that the operator's types derive from. openapi.json has only the REST API. */
function opsManagerDocument(): string {
  const kinds = ['BackupStorage', 'Backup', 'Restore', 'RestoreDrill', 'Operation'];
  const tables = [PROJECT, { IMPORT_RECORD }, ...kinds.map((kind) => projectObjectRoutes(kind, jobSchema))];
  const endpoints = tables
    .flatMap((table) => Object.entries<Route>(table))
    .map(([id, route]) => {
      const { method, path } = splitRoute(route.route, '/groups/{groupId}/');
      return { id, ...route, method, path: OPS_MANAGER + path } as Endpoint;
    });
  return JSON.stringify(openApiDocument(endpoints, ''));
}

const rest = load(readFileSync(new URL('../../docs/reference/openapi.json', import.meta.url), 'utf8'));
let opsManager: typeof rest | undefined;

/** Ops Manager's errors have a format of their own, which is not declared. */
function documentFor(path: string, status: number): typeof rest {
  if (!path.startsWith(OPS_MANAGER) || status >= 300) return rest;
  opsManager ??= load(opsManagerDocument());
  return opsManager;
}

/** Paths that the document does not have, such as the console's, are not checked. */
export function responseProblems({ method, path, status, type, payload }: SentResponse): readonly string[] {
  const { paths, ajv } = documentFor(path, status);
  const responses = paths[path]?.[method.toLowerCase()]?.responses;
  if (responses === undefined) return [];
  const at = `${method} ${path} ${status}`;
  const response = type === 'application/problem+json' ? responses.default : responses[status];
  if (response === undefined) return [`${at}: the status is not declared`];
  if (!type.endsWith('json')) return type === '' && response.$ref ? [`${at}: the body is missing`] : [];
  const validate =
    response.$ref && ajv.getSchema(`api${response.$ref}/content/${type.replace('/', '~1')}/schema`);
  if (!validate) return [`${at}: the response has no schema`];
  if (validate(JSON.parse(String(payload)))) return [];
  return validate.errors.map(
    ({ instancePath, message, params }: ErrorObject) =>
      `${at}: ${instancePath} ${message} ${JSON.stringify(params)}`,
  );
}
