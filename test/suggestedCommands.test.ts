import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { commandLine } from '../src/base/commandLine.ts';
import { buildProgram } from '../src/cli/program.ts';
import { ACTIONS } from '../src/model/remedies/actions.ts';
import { type Remedy, remedyCommand } from '../src/model/remedies/remedy.ts';
import { check } from '../src/operator/plan/validate.ts';
import { usageProblem } from './support/markdown.ts';

/** Subcommands whose objects have no namespace. Every other one, present or future, needs it. */
const GLOBAL =
  /^(host|site|maintenance|install|agent|server|state|api-key|complete|notifications|setup|token|lock-out --token|\w+ (host|maintenancetask)s?)\b/;

/** Commands that lack a namespace or a token's scope, or that do not quote a task's name, which can be any text. */
function unscopedCommands(source: string): string[] {
  const written = [
    ...source.matchAll(/\bbelay ((?:[a-z][a-z-]* ){1,3}(?:[A-Z]+ )?(?:--[a-z-]+ )*)\$?\{/g),
  ].map(([, words = '']) => words.trim());
  const formatted = [...source.matchAll(/\bbelay\(\s*null,\s*([^)]*)\)/g)].map(([, words = '']) =>
    words.replace(/[',\s]+/g, ' ').trim(),
  );
  return [
    ...written.filter((words) => !GLOBAL.test(words) || /^(token create|maintenance)/.test(words)),
    // Without a database, `rotate ca` means the control plane. `-A` means all namespaces.
    ...formatted.filter((words) => !GLOBAL.test(words) && !/^rotate ca( \.\.\.flags)?$| -A$/.test(words)),
  ];
}

test('suggested commands carry their namespace: format them with belay(namespace, …)', () => {
  const files = globSync('src/**/*.{ts,tsx}').filter((file) => !file.endsWith('.test.ts'));
  expect(files).toContain('src/model/remedies/remedy.ts');
  expect(
    files.flatMap((file) =>
      unscopedCommands(readFileSync(file, 'utf8')).map((words) => `${file}: belay ${words}`),
    ),
  ).toEqual([]);
});

test.each([
  `run belay delete backup \${name}`,
  `belay token create NAME --role \${role}`,
  '<code>belay resume {name}</code>',
  "belay(null, 'replace', name, member)",
])('the check finds %s', (source) => {
  expect(unscopedCommands(source)).toHaveLength(1);
});

test('a shell reads every word of a formatted command unchanged', () => {
  const words = [
    '',
    'orders',
    'a b',
    "it's",
    '$HOME',
    '`echo a`',
    '$(echo a)',
    '*',
    '~',
    '#a',
    'a;b',
    'a\nb',
    '{a,b}',
    '\\',
    '"',
    'ž',
  ];
  const printed = execFileSync('sh', ['-c', commandLine('printf', '%s\\0', ...words)], { encoding: 'utf8' });
  expect(printed.split('\0').slice(0, -1)).toEqual(words);
});

test.each(Object.keys(ACTIONS))('the remedy %s is documented, and its command exists', (action) => {
  const fields = {
    member: 'm',
    host: 'h',
    site: 's',
    version: '8.0',
    backup: 'b',
    time: 't',
    restore: 'r',
    operation: 'o',
    keepBackups: true,
  };
  const command = remedyCommand({ ...fields, action, description: '' } as Remedy, {
    namespace: 'shop',
    name: 'orders',
  });
  expect(command && usageProblem(command, buildProgram('0'))).toBeNull();
  expect(readFileSync('docs/reference/codes.md', 'utf8')).toContain(`\`${action}\``);
});

const NOT_ON_KUBERNETES = [
  'ForceReconfigManually',
  'PlanFailover',
  'Manual',
  'AddHost',
  'TaintNode',
  'MoveMember',
  'DeleteHost',
  'DeleteRestore',
  'RotateCA',
  'ApproveStorage',
  'AbortAdoption',
  'ResumeAdoption',
  'FinishAdoption',
];

test.each(Object.keys(ACTIONS).filter((action) => !NOT_ON_KUBERNETES.includes(action)))(
  'on Kubernetes, the remedy %s runs only kubectl, in its namespace, and creates valid resources',
  (action) => {
    const fields = {
      member: 'm',
      host: 'h',
      backup: 'b',
      time: '2026-11-29T10:00:00Z',
      restore: 'r',
      operation: 'o',
    };
    const command = remedyCommand({ ...fields, action, description: '' } as Remedy, {
      namespace: 'team',
      name: 'orders',
      kubernetesNamespace: 'prod',
    });
    const calls = command?.replace(/^echo '[^']*' \| /, '').split(' && ') ?? [''];
    for (const call of calls) expect(call).toMatch(/^kubectl .* -n prod($| -- )/);
    if (!command?.startsWith('echo')) return;
    const manifest = JSON.parse(
      execFileSync('sh', ['-c', command.split(' | ')[0] ?? ''], { encoding: 'utf8' }),
    );
    const metadata = { name: `${manifest.metadata.generateName}x7k2p`, namespace: 'prod' };
    expect(check({ ...manifest, metadata }).problems).toEqual([]);
  },
);
