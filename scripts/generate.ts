/**
 * Generated files: reference pages, JSON Schemas for editors, the OpenAPI document, and the diagram of the modules in
 * ARCHITECTURE.md. `--check` changes nothing and fails when a file is out of date.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { documentJsonSchema, referenceMarkdown } from '../src/model/index.ts';
import type { ServerDeps } from '../src/server/features/pods/pods.ts';
import { openApiDocument } from '../src/server/http/openapi.ts';
import { apiRoutes } from '../src/server/routes.ts';
import { chartFiles } from './chart.ts';
import { cliReference } from './cliReference.ts';
import { operationTable, otherWorkTable } from './concurrencyReference.ts';
import { decisionIndex } from './decisionIndex.ts';
import { fieldReference } from './fieldReference.ts';
import { MODULES, PLANNER_LAYERS } from './layers.ts';
import { problemReference } from './problemReference.ts';

const END = '<!-- /generated -->';

/** The modules as a table and a diagram; arrows are imports. */
function modulesMarkdown(): string {
  const rows = MODULES.map(
    (r) =>
      `| \`src/${r.name}/\` | ${r.purpose} | ${r.pure ? 'pure' : ''} | ${[...r.imports, ...(r.interfaces ?? [])].join(', ') || '–'} |`,
  );
  const direct = MODULES.flatMap((module) => {
    const through = new Set(module.imports.flatMap((i) => MODULES.find((r) => r.name === i)?.imports ?? []));
    return module.imports.filter((i) => !through.has(i)).map((i) => `  ${module.name} --> ${i}`);
  });
  return [
    '| module | purpose | | may import |',
    '|---|---|---|---|',
    ...rows,
    '',
    '```mermaid',
    'flowchart BT',
    ...direct,
    '```',
  ].join('\n');
}

const plannerMarkdown = (): string =>
  [
    '| path | holds |',
    '|---|---|',
    ...PLANNER_LAYERS.map(([name, purpose]) => `| \`${name}\` | ${purpose} |`),
  ].join('\n');

function withSection(text: string, name: string, content: string): string {
  const marker = `<!-- generated: ${name} -->`;
  const begin = text.indexOf(marker);
  const end = text.indexOf(END, begin);
  if (begin < 0 || end < 0) throw new Error(`a page is missing the markers ${marker} and ${END}`);
  return `${text.slice(0, begin + marker.length)}\n${content}\n${text.slice(end)}`;
}

function architecture(): string {
  const text = withSection(readFileSync('ARCHITECTURE.md', 'utf8'), 'modules', modulesMarkdown());
  return withSection(text, 'planner', plannerMarkdown());
}

const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string };
/** Indented JSON, with short objects and arrays on one line. */
const json = (value: unknown): string =>
  `${JSON.stringify(value, null, 2)}\n`.replace(/[[{]\n(?:.*[^[{\n]\n)+? *[\]}]/g, (block) => {
    const line = block.replace(/\n */g, ' ');
    return line.length <= 110 ? line : block;
  });

/** Routes are only described here; none is called. */
const UNUSED = { version } as ServerDeps;

const CHART_FILE = 'packaging/helm/belay/Chart.yaml';
const CODES_FILE = 'docs/reference/codes.md';
const CONCURRENCY_FILE = 'docs/reference/concurrency.md';

function concurrency(): string {
  const text = withSection(readFileSync(CONCURRENCY_FILE, 'utf8'), 'operations', operationTable());
  return withSection(text, 'other work', otherWorkTable());
}

const FILES: Readonly<Record<string, () => string>> = {
  'docs/reference/cli.md': cliReference,
  'docs/reference/kinds.md': referenceMarkdown,
  'docs/reference/mongodb-com.md': fieldReference,
  [CODES_FILE]: () => withSection(readFileSync(CODES_FILE, 'utf8'), 'problems', problemReference()),
  [CONCURRENCY_FILE]: concurrency,
  'docs/reference/belay.schema.json': () => json(documentJsonSchema()),
  'docs/reference/openapi.json': () =>
    json(
      openApiDocument(
        apiRoutes(UNUSED, () => ''),
        version,
      ),
    ),
  'docs/development/adr/README.md': decisionIndex,
  'ARCHITECTURE.md': architecture,
  [CHART_FILE]: () => readFileSync(CHART_FILE, 'utf8').replace(/^version: .*/m, `version: ${version}`),
  ...chartFiles(json),
};

const checkOnly = process.argv.includes('--check');
const stale: string[] = [];
for (const [file, make] of Object.entries(FILES)) {
  const wanted = make();
  const is = existsSync(file) ? readFileSync(file, 'utf8') : null;
  if (is === wanted) continue;
  stale.push(file);
  if (checkOnly) continue;
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, wanted);
}
if (stale.length > 0) console.log(`${checkOnly ? 'not up to date' : 'written'}: ${stale.join(', ')}`);
process.exitCode = checkOnly && stale.length > 0 ? 1 : 0;
if (process.exitCode === 1) console.error('fix: npm run generate');
