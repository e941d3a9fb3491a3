// Import rules, derived from the table in scripts/layers.ts.
import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';

const source = stripTypeScriptTypes(readFileSync(new URL('./scripts/layers.ts', import.meta.url), 'utf8'));
const { MODULES, PURE_FOLDERS } = await import(`data:text/javascript,${encodeURIComponent(source)}`);

const product = (path) => ({ path, pathNot: '\\.test\\.ts$' });
const pure = `^(${PURE_FOLDERS.join('|')})/`;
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
  // Includes type-only imports, because of tsPreCompilationDeps.
  { name: 'no-cycles', from: { path: '^src/' }, to: { circular: true } },
  {
    name: 'engine-without-mongodb',
    from: product('^src/engine/'),
    to: { path: '^src/mongodb/', reachable: true },
  },
  { name: 'no-test-code', from: product('^src/'), to: { path: '^(test|simulator|bench)/|\\.test\\.ts$' } },
  { name: 'pure', from: product(pure), to: { pathNot: [pure, 'node_modules/(zod|yaml|croner)/'] } },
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
