/** Generates the OpenAPI 3.1 document from the declarations of the routes. */
import { z } from 'zod';
import type { OpenApi } from '../../api/health.ts';
import { problem } from '../../api/problem.ts';
import type { Json } from '../../api/schema.ts';
import { check } from '../../base/error.ts';
import { openApiComponents } from '../../model/reference/jsonSchema.ts';
import { scopeOf } from './authorize.ts';
import type { Endpoint } from './route.ts';

const content = (types: readonly string[], schema: Json): Json =>
  Object.fromEntries(types.map((type) => [type, { schema }]));

const PATH_PARAMETERS: Readonly<Record<string, string>> = {
  ns: 'Namespace',
  name: 'Object name',
  id: 'Id from the list response',
};

/** Stores a component once, under `name` if that is free, and returns a reference to it. */
type Share = (section: 'parameters' | 'requestBodies' | 'responses', name: string, value: Json) => Json;

export function openApiDocument(routes: readonly Endpoint[], version: string): OpenApi {
  const paths: Record<string, Json> = {};
  const components: Record<string, Json> = {};
  const names = new Map<string, string>();
  const named: Record<string, Json> = {};
  for (const route of routes) {
    const share: Share = (section, wanted, value) => {
      const key = section + JSON.stringify(value);
      const name = names.get(key) ?? (components[section]?.[wanted] ? `${route.id}.${wanted}` : wanted);
      names.set(key, name);
      components[section] = { ...components[section], [name]: value };
      return { $ref: `#/components/${section}/${name}` };
    };
    paths[route.path] = {
      ...paths[route.path],
      [route.method.toLowerCase()]: operation(route, share, named),
    };
  }
  const { schemas } = openApiComponents();
  for (const name of Object.keys(named))
    check(!(name in schemas), 'openapi', `two schemas are named ${name}`);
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
      schemas: { ...schemas, ...named },
    },
  };
}

/** Moves the named parts of the schema to `named`. A response is left open, because later releases add fields. */
function jsonSchemaOf(root: z.ZodType, io: 'input' | 'output', named: Record<string, Json>): Json {
  const converted = z.toJSONSchema(z.object({ root }), {
    io,
    unrepresentable: 'any',
    override: ({ jsonSchema }) => {
      if (io === 'output' && jsonSchema.additionalProperties === false)
        delete jsonSchema.additionalProperties;
    },
  });
  const { properties, $defs } = JSON.parse(
    JSON.stringify(converted).replaceAll('#/$defs/', '#/components/schemas/'),
  );
  Object.assign(named, $defs);
  return properties.root;
}

function parametersOf({
  method,
  path,
  query = {},
  headers = {},
}: Endpoint): readonly (Json & { name: string })[] {
  const schema = { type: 'string' };
  const inHeader = Object.entries(headers).map(([name, description]) => ({
    name,
    in: 'header',
    description,
    schema,
  }));
  const inQuery = Object.entries(query).map(([name, parser]) => {
    const { description, ...keywords } = parser.meta() ?? {};
    return { name, in: 'query', description, schema: { ...schema, ...keywords } };
  });
  return [
    ...[...path.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => ({
      name,
      in: 'path',
      required: true,
      description: PATH_PARAMETERS[name] ?? name,
      schema,
    })),
    // Some generated clients take the parameters by position, so the released order is kept.
    ...(method === 'DELETE' ? [...inHeader, ...inQuery] : [...inQuery, ...inHeader]),
  ];
}

function operation(route: Endpoint, share: Share, named: Record<string, Json>): Json {
  const { id, role, documentTypes = ['application/json'] } = route;
  const body = route.body && jsonSchemaOf(route.body, 'input', named);
  const nameOf = (schema: Json): string => String(schema['$ref'] ?? id).replace(/.*\//, '');
  const response = (type: string, declared: z.ZodType): Json => {
    const schema = jsonSchemaOf(declared, 'output', named);
    return share('responses', nameOf(schema), { description: type, content: content([type], schema) });
  };
  const parameters = parametersOf(route).map((parameter) => share('parameters', parameter.name, parameter));
  const responses: Record<string, Json> = { default: response('application/problem+json', problem) };
  for (const [status, [description, schema]] of Object.entries(route.responses))
    responses[status] = { ...(schema && response('application/json', schema)), description };
  return {
    operationId: id,
    tags: [route.tag],
    summary: route.summary,
    'x-belay-role': role,
    ...(route.loses?.length && { 'x-belay-loses': route.loses }),
    ...(role === 'anyone' ? { security: [] } : { 'x-belay-scope': scopeOf(route) }),
    ...(parameters.length > 0 && { parameters }),
    ...(body && {
      requestBody: share('requestBodies', nameOf(body), {
        required: !route.optionalBody,
        content: content(documentTypes, body),
      }),
    }),
    responses,
  };
}
