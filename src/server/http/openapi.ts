/** Generates the OpenAPI 3.1 document from the route table. */

import { openApiComponents } from '../../model/index.ts';
import { scopeOf } from './authorize.ts';
import type { Json, Route } from './route.ts';

export const ref = (name: string): Json => ({ $ref: `#/components/schemas/${name}` });

const content = (types: readonly string[], schema: Json): Json =>
  Object.fromEntries(types.map((type) => [type, { schema }]));

const PROBLEM: Json = {
  description: 'Error',
  content: content(['application/problem+json'], ref('Problem')),
};

const PATH_PARAMETERS: Readonly<Record<string, string>> = {
  ns: 'Namespace',
  name: 'Object name',
  id: 'Id from the list response',
};

/** Stores a component once, under `name` if that is free, and returns a reference to it. */
type Share = (section: 'parameters' | 'requestBodies' | 'responses', name: string, value: Json) => Json;

export function openApiDocument(routes: readonly Route[], version: string): Json {
  const paths: Record<string, Json> = {};
  const components: Record<string, Json> = {};
  const names = new Map<string, string>();
  for (const route of routes) {
    const share: Share = (section, wanted, value) => {
      const key = section + JSON.stringify(value);
      const name = names.get(key) ?? (components[section]?.[wanted] ? `${route.id}.${wanted}` : wanted);
      names.set(key, name);
      components[section] = { ...components[section], [name]: value };
      return { $ref: `#/components/${section}/${name}` };
    };
    paths[route.path] = { ...paths[route.path], [route.method.toLowerCase()]: operation(route, share) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Belay',
      version,
      description:
        'Control plane for MongoDB. Roles: viewer reads, operator writes, admin also reads passwords.',
    },
    security: [{ bearer: [] }],
    paths,
    components: {
      securitySchemes: { bearer: { type: 'http', scheme: 'bearer' } },
      ...components,
      ...openApiComponents(),
    },
  };
}

function operation(route: Route, share: Share): Json {
  const { body, id, role } = route;
  const nameOf = (schema: Json): string => String(schema['$ref'] ?? id).replace(/.*\//, '');
  const inPath = [...route.path.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => ({
    name,
    in: 'path',
    required: true,
    description: PATH_PARAMETERS[name] ?? name,
    schema: { type: 'string' },
  }));
  const parameters = [...inPath, ...(route.parameters ?? [])].map((p) =>
    share('parameters', p.name, { ...p }),
  );
  const responses: Record<string, Json> =
    role === 'anyone' ? {} : { default: share('responses', 'Problem', PROBLEM) };
  for (const [status, { description, schema }] of Object.entries(route.answers)) {
    const shared =
      schema &&
      share('responses', nameOf(schema), {
        description: nameOf(schema),
        content: content(['application/json'], schema),
      });
    responses[status] = { ...shared, description };
  }
  return {
    operationId: id,
    tags: [route.tag],
    summary: route.summary,
    'x-belay-role': role,
    ...(role === 'anyone' ? { security: [] } : { 'x-belay-scope': scopeOf(route) }),
    ...(parameters.length > 0 && { parameters }),
    ...(body && {
      requestBody: share('requestBodies', nameOf(body.schema), {
        required: body.required,
        content: content(body.types, body.schema),
      }),
    }),
    responses,
  };
}
