import { KINDS, type KindInfo } from '../kinds/registry.ts';
import { CATALOG, PBM_PACKAGE_VERSION } from '../mongodb/catalog.ts';
import { HARMLESS_OPTIONS } from '../mongodb/harmlessOptions.ts';
import { MANAGED_KEYS } from '../mongodb/managedKeys.ts';
import { SERIES } from '../mongodb/series.ts';
import { API_VERSION } from '../schema/meta.ts';
import { type FieldShape, shapeOf, unwrap } from '../schema/shapes.ts';
import { elementFields, isEmpty } from './explain.ts';

/** The reference of the language as Markdown: all kinds with their fields, the catalog, and the keys Belay owns. */
export function referenceMarkdown(): string {
  const parts = [
    '# Resource reference',
    `Generated from the schemas; do not edit. All kinds have \`apiVersion: ${API_VERSION}\`.`,
    kindTable(),
    ...KINDS.map(kindSection),
    catalogSection(),
    managedKeySection(),
  ];
  return `${parts.join('\n\n')}\n`;
}

function kindTable(): string {
  const rows = KINDS.map((info) => {
    const names = [info.plural, ...info.shortNames].map((name) => `\`${name}\``).join(', ');
    return `| [${info.kind}](#${info.kind.toLowerCase()}) | ${names} | ${info.readOnly ? 'server' : 'you'} | ${info.description} |`;
  });
  return ['| kind | names | written by | description |', '|---|---|---|---|', ...rows].join('\n');
}

function kindSection(info: KindInfo): string {
  const root = shapeOf(info.kind, info.schema);
  const sections = ['spec', 'status'].map((name) => {
    const schema = elementFields(root).get(name);
    if (schema === undefined) return '';
    return `### ${info.kind}.${name}\n\n${fieldTable(name, shapeOf(name, schema))}`;
  });
  return [`## ${info.kind}`, info.description, ...sections].join('\n\n');
}

function fieldTable(path: string, shape: FieldShape): string {
  return ['| field | type | default | description |', '|---|---|---|---|', ...fieldRows(path, shape)].join(
    '\n',
  );
}

function fieldRows(path: string, shape: FieldShape): string[] {
  return [...elementFields(shape)].flatMap(([name, schema]) => {
    const field = shapeOf(name, schema);
    const here = `${path}.${name}`;
    const below = unwrap(schema)._zod.def.type === 'array' ? `${here}[]` : here;
    return [fieldRow(here, field), ...fieldRows(below, field)];
  });
}

function fieldRow(path: string, field: FieldShape): string {
  const type =
    field.options.length > 0 ? field.options.map((option) => `\`${option}\``).join(' ') : field.type;
  const value =
    field.defaultValue === undefined || isEmpty(field.defaultValue) ? '' : JSON.stringify(field.defaultValue);
  const shown = field.required ? 'required' : value === '' ? '' : `\`${value}\``;
  return `| \`${path}\` | ${type} | ${shown} | ${field.description.replaceAll('|', '\\|').replaceAll('<', '&lt;')} |`;
}

function catalogSection(): string {
  const rows = CATALOG.map((build) => {
    const note = build.isDefault ? 'default' : build.deprecated ? 'deprecated' : '';
    return `| ${build.version} | ${build.series} | ${note} | ${build.source.index}, read ${build.source.readOn} |`;
  });
  const series = SERIES.map(({ name, supported, upgradesFrom, pbm }) => {
    const releases =
      pbm.since === null ? 'unknown' : `${pbm.since} ${pbm.until ? `to ${pbm.until}` : 'or later'}`;
    const needs = Object.entries(pbm.restores ?? {}).map(([kind, version]) => `${kind}: ${version}`);
    return `| ${name} | ${supported.join(', ') || 'untested'} | ${upgradesFrom.join(', ')} | ${releases} | ${needs.join(', ')} |`;
  });
  return [
    '## Release series',
    [
      '| series | supported distributions | upgrades from series and FCV | supported PBM | refused with a PBM older than |',
      '|---|---|---|---|---|',
      ...series,
    ].join('\n'),
    '## Catalog',
    `Percona Server for MongoDB; backups are taken by Percona Backup for MongoDB ${PBM_PACKAGE_VERSION}.`,
    ['| version | series | | source |', '|---|---|---|---|', ...rows].join('\n'),
  ].join('\n\n');
}

function managedKeySection(): string {
  const rows = MANAGED_KEYS.map(({ prefix, instead }) => `| \`${prefix}\` | ${instead} |`);
  return [
    '## mongod options that Belay manages',
    'These options and their sub-options are rejected in every additionalMongodConfig, whether dotted or nested and regardless of case.',
    ['| key | instead |', '|---|---|', ...rows].join('\n'),
    '## Server options for namespace roles',
    'A role that is limited to namespaces can set or change only log verbosity and these options:',
    HARMLESS_OPTIONS.map((key) => `\`${key}\``).join(', '),
  ].join('\n\n');
}
