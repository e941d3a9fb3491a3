// Layer rules, made from the one table in scripts/layers.ts.
import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';

const source = stripTypeScriptTypes(readFileSync(new URL('./scripts/layers.ts', import.meta.url), 'utf8'));
const { MODULES } = await import(`data:text/javascript,${encodeURIComponent(source)}`);

const tests = '(\\.test\\.ts$|/testing/|/(fixtures|play)\\.ts$|conformance\\.ts$)';
const forbidden = MODULES.map((module) => ({
  name: `module:${module.name}`,
  comment: `${module.name} may import ${module.imports.join(', ') || 'nothing of ours'}`,
  severity: 'error',
  from: { path: `^src/${module.name}/`, pathNot: tests },
  to: { path: '^src/', pathNot: [module.name, ...module.imports].map((name) => `^src/${name}/`) },
}));
forbidden.push({
  name: 'no-circular',
  severity: 'error',
  from: { path: '^src/' },
  to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
});
forbidden.push({
  name: 'pure',
  comment: 'pure modules use no Node modules; zod, yaml and croner (given a moment) are pure themselves',
  severity: 'error',
  from: {
    path: `^src/(${MODULES.filter((r) => r.pure)
      .map((r) => r.name)
      .join('|')})/`,
    pathNot: tests,
  },
  to: { dependencyTypes: ['core', 'npm', 'npm-dev'], pathNot: 'node_modules/(zod|yaml|croner)/' },
});
forbidden.push({
  name: 'resolves',
  severity: 'error',
  from: { path: '^src/' },
  to: { couldNotResolve: true },
});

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
