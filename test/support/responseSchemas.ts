/** Compares responses with the published OpenAPI document. */
import { readFileSync } from 'node:fs';
import { Ajv2020, type ErrorObject } from 'ajv/dist/2020.js';

export interface SentResponse {
  readonly method: string;
  /** As in OpenAPI, with `{parameters}`. */
  readonly path: string;
  readonly status: number;
  readonly type: string;
  readonly payload: unknown;
}

// The published schemas allow further fields. Here a field that is not described is a fault.
const { paths, components } = JSON.parse(
  readFileSync(new URL('../../docs/reference/openapi.json', import.meta.url), 'utf8'),
  (_, value) =>
    value?.type === 'object' && value.properties ? { additionalProperties: false, ...value } : value,
);
const ajv = new Ajv2020({
  strict: false,
  validateFormats: false,
  validateSchema: false,
  inlineRefs: false,
  code: { optimize: false },
}).addSchema({ components }, 'api');

/** Paths that the document does not have, such as the console's, are not checked. */
export function responseProblems({ method, path, status, type, payload }: SentResponse): readonly string[] {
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
