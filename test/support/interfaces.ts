/** Lists the public interfaces of a Belay source tree, one line per item, so that two versions can be compared. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import type { Command } from 'commander';
import { parse } from 'yaml';
import { isMap, listAt, mapAt, textAt } from '../../src/model/schema/paths.ts';
import { inlineRefs } from './jsonRefs.ts';
import { Stack } from './stack.ts';

export const AREAS = ['commands', 'routes', 'fields', 'metrics', 'codes', 'grpc', 'chart'] as const;
export type Interfaces = Readonly<Record<(typeof AREAS)[number], ReadonlySet<string>>>;

/** Marks an input that callers must give. Unlike other lines, it may disappear, but not appear under an existing parent. */
export const REQUIRES = ' requires ';

/** The differences that would break a program written for `released`. */
export const breaks = (released: ReadonlySet<string>, current: ReadonlySet<string>): string[] => [
  ...[...released]
    .filter((line) => !line.includes(REQUIRES) && !current.has(line))
    .map((line) => `lost: ${line}`),
  ...[...current]
    .filter(
      (line) => line.includes(REQUIRES) && !released.has(line) && released.has(line.split(REQUIRES)[0] ?? ''),
    )
    .map((line) => `new: ${line}`),
];

export async function interfacesOf(executable: string): Promise<Interfaces> {
  const root = path.resolve(executable, '../..');
  const load = createRequire(path.join(root, 'package.json'));
  const read = (pattern: string): string[] =>
    globSync(pattern, { cwd: root }).map((file) => readFileSync(path.join(root, file), 'utf8'));
  const matches = (pattern: string, expression: RegExp): string[] =>
    read(pattern).flatMap((text) => text.match(expression) ?? []);
  const { openApi, metrics } = await served(executable);
  const opsManager = path.join(root, 'src/server/opsmanager/api.ts');
  const opsManagerRoutes: readonly { method: string; path: string }[] = existsSync(opsManager)
    ? load(opsManager).PUBLIC_ROUTES
    : [];
  const exitCodes = path.join(root, globSync('src/cli/**/exit.ts', { cwd: root })[0] ?? '');
  const kinds = listAt(inlineRefs(load('./src/model/index.ts').documentJsonSchema()), 'oneOf');
  return {
    commands: new Set([
      ...commandLines(load('./src/cli/program.ts').buildProgram('0'), ''),
      ...Object.entries(load(exitCodes).EXIT).map(([name, code]) => `exit ${code} ${name}`),
    ]),
    routes: new Set([
      ...routeLines(inlineRefs(openApi)),
      ...opsManagerRoutes.map((route) => `Ops Manager ${route.method} ${route.path}`),
    ]),
    fields: new Set(
      kinds.flatMap((kind) => schemaLines(kind, textAt(kind, 'properties', 'kind', 'const') ?? '', true)),
    ),
    metrics: new Set([
      ...(metrics.match(/(?<=^# TYPE ).*/gm) ?? []),
      ...matches('src/operator/metrics.ts', /belay_operator_\w+/g),
      ...matches('packaging/prometheus/alerts.yml', /alert: \w+/g),
    ]),
    // test/docs.test.ts ties these tables to the source.
    codes: new Set(
      [
        ...matches('docs/{reference/codes,tasks/troubleshooting}.md', /^\|[^|]+/gm),
        ...matches('docs/reference/codes.md', /^\|.+\| (?:info|warning|critical) \|.+/gm),
      ].flatMap((cell) => cell.match(/(?<=`)[A-Z]\w+(?=`)/g) ?? []),
    ),
    grpc: new Set(read('src/**/*.proto').flatMap(protoLines)),
    chart: new Set([
      ...read('packaging/helm/belay/values.schema.json').flatMap((text) =>
        schemaLines(JSON.parse(text), 'values', true),
      ),
      ...read('packaging/helm/belay/crds/*.yaml').flatMap((text) => crdLines(parse(text))),
    ]),
  };
}

async function served(executable: string): Promise<{ openApi: unknown; metrics: string }> {
  const stack = await Stack.start({ executable, agents: [] });
  try {
    return { openApi: await stack.server.api.get('/openapi.json'), metrics: await scrape(stack) };
  } finally {
    await stack.stop();
  }
}

/** The metrics of the control plane and, since 0.2.0, of the databases. */
async function scrape({ server }: Stack): Promise<string> {
  let text = '';
  for (const route of ['/metrics', '/api/v1/metrics']) {
    const response = await fetch(server.url + route, {
      headers: { authorization: `Bearer ${server.token}` },
    });
    if (response.ok) text += await response.text();
  }
  return text;
}

export function commandLines(command: Command, parent: string): string[] {
  const at = `${parent}${command.name()}`;
  return [
    at,
    ...command.aliases().map((alias) => `${parent}${alias}`),
    ...command.registeredArguments.flatMap(({ required, variadic }, index) => [
      `${at} argument ${index}`,
      ...(variadic ? [`${at} argument ${index} repeats`] : []),
      ...(required ? [`${at}${REQUIRES}argument ${index}`] : []),
    ]),
    ...command.options.flatMap(
      ({ long, short, required, optional, variadic, mandatory, argChoices = [] }) => [
        ...(required ? [] : [`${at} ${long}`]),
        ...(required || optional ? [`${at} ${long} VALUE`] : []),
        ...(short ? [`${at} ${short} is ${long}`] : []),
        ...(variadic ? [`${at} ${long} repeats`] : []),
        ...(mandatory ? [`${at}${REQUIRES}${long}`] : []),
        ...argChoices.map((choice) => `${at} ${long} ${choice}`),
      ],
    ),
    ...command.commands.flatMap((child) => commandLines(child, `${at} `)),
  ];
}

function routeLines(openApi: unknown): string[] {
  const content = (holder: unknown, at: string, isInput: boolean): string[] =>
    Object.entries(mapAt(holder, 'content')).flatMap(([type, media]) => {
      const schema = mapAt(media, 'schema');
      // A kind has the same fields on every route.
      return [
        `${at} ${type}`,
        ...schemaLines(schema, textAt(schema, 'properties', 'kind', 'const') ?? at, isInput),
      ];
    });
  return Object.entries(mapAt(openApi, 'paths')).flatMap(([route, methods]) =>
    Object.entries(mapAt(methods)).flatMap(([method, operation]) => {
      const at = `${method.toUpperCase()} ${route}`;
      return [
        at,
        `${at} is ${textAt(operation, 'operationId')} for ${textAt(operation, 'x-belay-role')}`,
        ...listAt(operation, 'parameters').flatMap((parameter) =>
          schemaLines(mapAt(parameter, 'schema'), `${at} parameter ${textAt(parameter, 'name')}`, true),
        ),
        ...content(mapAt(operation, 'requestBody'), `${at} body`, true),
        ...Object.entries(mapAt(operation, 'responses')).flatMap(([status, response]) => [
          `${at} ${status}`,
          ...content(response, `${at} ${status}`, false),
        ]),
      ];
    }),
  );
}

/** Fields with their types, enumerated values and scalar defaults. */
export function schemaLines(schema: unknown, at: string, isInput: boolean): string[] {
  if (!isMap(schema)) return [];
  const scalar = (key: string): unknown[] =>
    key in schema && typeof schema[key] !== 'object' ? [schema[key]] : [];
  return [
    at,
    ...[schema['type'] ?? []].flat().map((type) => `${at}: ${type}`),
    ...[...listAt(schema, 'enum'), ...scalar('const')].map((value) => `${at} = ${value}`),
    ...scalar('default').map((value) => `${at} defaults to ${value}`),
    ...(isInput ? listAt(schema, 'required') : []).map((name) => `${at}${REQUIRES}${name}`),
    ...Object.entries(mapAt(schema, 'properties')).flatMap(([name, field]) =>
      schemaLines(field, `${at}.${name}`, isInput && name !== 'status'),
    ),
    ...schemaLines(schema['items'], `${at}[]`, isInput),
    ...schemaLines(schema['additionalProperties'], `${at}.*`, isInput),
    // A new alternative may have required fields of its own.
    ...['oneOf', 'anyOf', 'allOf'].flatMap((key) =>
      listAt(schema, key).flatMap((one) => schemaLines(one, at, false)),
    ),
  ];
}

const crdLines = (crd: unknown): string[] =>
  listAt(crd, 'spec', 'versions').flatMap((version) =>
    schemaLines(
      mapAt(version, 'schema', 'openAPIV3Schema'),
      `${textAt(crd, 'metadata', 'name')}/${textAt(version, 'name')}`,
      true,
    ),
  );

/** Each statement with the blocks that enclose it. */
function protoLines(source: string): string[] {
  const blocks: string[] = [];
  const lines: string[] = [];
  for (const [, text = '', end] of source.replace(/\/\/.*/g, '').matchAll(/([^{};]*)([{};])/g)) {
    if (end === '{') blocks.push(text.trim());
    else if (end === '}') blocks.pop();
    else lines.push([...blocks, text.trim()].join(' > '));
  }
  return lines;
}
