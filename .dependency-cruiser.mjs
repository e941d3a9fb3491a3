// Import rules, derived from the table in scripts/layers.ts.
import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';

const source = stripTypeScriptTypes(readFileSync(new URL('./scripts/layers.ts', import.meta.url), 'utf8'));
const { LAYERS, MODULES, PBM_IMPORTERS, PLANNER_UNIONS, PURE_FOLDERS } = await import(
  `data:text/javascript,${encodeURIComponent(source)}`
);

const product = (path, ...except) => ({ path, pathNot: ['\\.test\\.ts$', ...except] });
const pure = `^(${PURE_FOLDERS.join('|')})/`;
const planner = '^src/mongodb/plan/';
const unions = PLANNER_UNIONS.map((path) => planner + path);
const core = `${planner}core/`;

function orderRules([module, parts]) {
  const root = `^src/${module}/`;
  const layers = parts.map(([path]) => root + path);
  return [
    ...parts.map(([name], i) => ({
      name: `order:${name}`,
      from: product(layers[i], ...unions),
      to: { path: root, pathNot: layers.slice(0, i + 1) },
    })),
    { name: 'order:not-in-layers.ts', from: product(root, ...layers), to: {} },
  ];
}

const forbidden = [
  ...MODULES.map(({ name, imports, interfaces = [] }) => ({
    name: `module:${name}`,
    from: product(`^src/${name}/`),
    to: {
      path: '^src/',
      pathNot: [
        ...[name, ...imports].map((module) => `^src/${module}/`),
        ...interfaces.map((file) => `^src/${file}$`),
      ],
    },
  })),
  ...Object.entries(LAYERS).flatMap(orderRules),
  {
    name: 'planner:unions-import-types-files',
    from: { path: unions },
    to: { path: planner, pathNot: [core, '/types\\.ts$'] },
  },
  {
    name: 'planner:unions-import-only-types',
    from: { path: unions },
    to: { path: planner, pathNot: core, dependencyTypesNot: ['type-only'] },
  },
  {
    name: 'pbm-is-a-leaf',
    from: product('^src/', '/pbm/', ...PBM_IMPORTERS.map((path) => `^src/${path}`)),
    to: { path: '^src/.*/pbm/' },
  },
  {
    name: 'catalog-knows-no-method',
    from: product('^src/mongodb/.*/backup/catalog/'),
    to: { path: '^src/mongodb/.*/backup/(snapshots|archive)/' },
  },
  // Includes type-only imports, because of tsPreCompilationDeps.
  { name: 'no-cycles', from: { path: '^src/' }, to: { circular: true } },
  {
    name: 'engine-without-mongodb',
    from: product('^src/engine/'),
    to: { path: '^src/mongodb/', reachable: true },
  },
  { name: 'no-test-code', from: product('^src/'), to: { path: '^(test|simulator|bench)/|\\.test\\.ts$' } },
  {
    name: 'pure',
    from: product(pure),
    to: { pathNot: [pure, 'node_modules/(zod|yaml|croner|@exodus/bytes)/'] },
  },
  { name: 'resolves', from: { path: '^src/' }, to: { couldNotResolve: true } },
].map((rule) => ({ ...rule, severity: 'error' }));

export default {
  forbidden,
  options: {
    doNotFollow: { path: 'node_modules' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'types', 'default'],
    },
  },
};
