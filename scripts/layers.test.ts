import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LAYERS } from './layers.ts';

interface Report {
  readonly summary: {
    readonly violations: readonly { readonly from: string; readonly rule: { readonly name: string } }[];
  };
}

/** Runs the import check of `npm run check` on a module that consists of these files. */
function violations(module: string, files: Readonly<Record<string, string>>): readonly string[] {
  const root = mkdtempSync(path.join(tmpdir(), 'belay-layers-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  writeFileSync(path.join(root, 'tsconfig.json'), '{}');
  for (const [name, imports] of Object.entries(files)) {
    const file = path.join(root, module, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, `${imports}\nexport const value = 1;\nexport type Type = number;\n`);
  }
  const tool = path.resolve('node_modules/dependency-cruiser/bin/dependency-cruiser.mjs');
  const options = ['--config', path.resolve('.dependency-cruiser.mjs'), '--output-type', 'json'];
  const { stdout } = spawnSync(process.execPath, [tool, ...options, 'src'], { cwd: root, encoding: 'utf8' });
  const { summary } = JSON.parse(stdout) as Report;
  return summary.violations.map(({ from, rule }) => `${from.slice(module.length)}: ${rule.name}`).sort();
}

const values = (from: string): string => `import { value as other } from '${from}';`;
const types = (from: string): string => `import type { Type as Other } from '${from}';`;

test('the import check reports imports against the order of the planner, and no others', () => {
  expect(
    violations('src/mongodb/plan/', {
      'protection/restore/types.ts': '',
      'protection/restore/state.ts': '',
      'status/status.ts': '',
      'repair/downward.ts': values('../protection/restore/state.ts'),
      'core/any.test.ts': values('../status/status.ts'),
      'core/inputs/state.ts': types('../../protection/restore/types.ts'),
      'core/guard.ts': types('../protection/restore/types.ts'),
      'protection/backup/sameGroup.ts': values('../restore/state.ts'),
      'repair/upward.ts': values('../status/status.ts'),
      'core/decisions.ts': values('../protection/restore/types.ts') + types('../protection/restore/state.ts'),
      'changes/unlisted/plan.ts': values('../../core/inputs/state.ts'),
    }),
  ).toEqual([
    'changes/unlisted/plan.ts: order:not-in-layers.ts',
    'core/decisions.ts: planner:unions-import-only-types',
    'core/decisions.ts: planner:unions-import-types-files',
    'core/guard.ts: order:core/',
    'protection/backup/sameGroup.ts: order:protection/backup/',
    'repair/upward.ts: order:repair/',
  ]);
}, 60_000);

test('the planner reaches PBM, and its catalog any method, only through the list of methods', () => {
  expect(
    violations('src/mongodb/plan/protection/backup/', {
      'snapshots/snapshots.ts': '',
      'pbm/method.ts': values('../snapshots/snapshots.ts'),
      'methods.ts': values('./pbm/method.ts'),
      'catalog/ranges.ts': values('../methods.ts'),
      'catalog/schedules.ts': values('../snapshots/snapshots.ts'),
      'queue.ts': types('./pbm/method.ts'),
    }),
  ).toEqual(['catalog/schedules.ts: catalog-knows-no-method', 'queue.ts: pbm-is-a-leaf']);
});

test('the HTTP layer may not import a feature, not even its types', () => {
  expect(
    violations('src/server/', {
      'http/lower.ts': '',
      'features/backups/routes.ts': values('../../http/lower.ts'),
      'http/upward.ts': types('../features/backups/routes.ts'),
    }),
  ).toEqual(['http/upward.ts: order:http/']);
});

test.each(Object.entries(LAYERS))('every layer of %s exists', (module, layers) => {
  expect(layers.filter(([name]) => !existsSync(`src/${module}/${name}`))).toEqual([]);
});
