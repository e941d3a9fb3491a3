import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML } from '../../../../test/support/cli/rig.ts';
import { buildProgram } from '../../program.ts';

let cli: CliRig;
beforeAll(async () => {
  cli = await makeCli();
  await cli.belay(['apply', '-f', '-'], {
    stdin: `${ORDERS_YAML}---\n${ORDERS_YAML.replace('orders', 'audit')}`,
  });
  const elsewhere = ORDERS_YAML.replace('name: orders', 'name: events\n  namespace: prod');
  await cli.belay(['apply', '-f', '-'], { stdin: elsewhere });
});
afterAll(() => cli.close());

const complete = async (...words: readonly string[]): Promise<readonly string[]> => {
  const { code, out, err } = await cli.belay(['complete', '--', ...words]);
  expect({ code, err }).toEqual({ code: 0, err: '' });
  return out === '' ? [] : out.trimEnd().split('\n');
};

test('completes subcommands, kinds, object names, options and option values', async () => {
  expect(await complete('ge')).toEqual(['get']);
  expect(await complete('')).toContain('apply');
  expect(await complete('')).not.toContain('complete');
  expect(await complete('get', 'mongodb')).toEqual(['mongodb', 'mongodbusers']);
  expect(await complete('get', 'sec')).toEqual(['secrets']);
  expect(await complete('get', 'mongodb', '')).toEqual(['audit', 'orders']);
  expect(await complete('get', 'mdb', 'or')).toEqual(['orders']);
  expect(await complete('get', 'mongodb/or')).toEqual(['mongodb/orders']);
  expect(await complete('get', 'mongodb', '-n', 'prod', '')).toEqual(['events']);
  expect(await complete('-n', 'prod', 'get', 'mongodb', '')).toEqual(['events']);
  expect(await complete('connect', '')).toEqual(['audit', 'orders']);
  expect(await complete('get', 'mongodb', '-o', 'j')).toEqual(['json']);
  expect(await complete('token', '')).toEqual(['create', 'list', 'confirm', 'revoke']);
  expect(await complete('token', 'create', 'x', '--role', 'o')).toEqual(['operator']);
  expect(await complete('wait', 'mongodb', 'orders', '--for', 'R')).toEqual(['Ready']);
  expect(await complete('delete', 'mongodb', 'orders', '--keep-v')).toEqual(['--keep-volumes']);
  expect(await complete('completion', '')).toEqual(['bash', 'zsh', 'fish']);
});

test('unknown words and an unreachable control plane give no completions and no error', async () => {
  expect(await complete('nothing', 'x')).toEqual([]);
  expect(await complete('get', 'nokind', '')).toEqual([]);
  expect(await complete('explain', '')).toEqual([]);
  const unreachable = await cli.belay(['complete', '--', 'get', 'mongodb', ''], {
    env: { BELAY_SERVER: 'http://127.0.0.1:1' },
  });
  expect(unreachable).toEqual({ code: 0, out: '', err: '' });
});

test('the completion scripts are valid shell code', async () => {
  for (const shell of ['bash', 'zsh', 'fish']) {
    const { code, out } = await cli.belay(['completion', shell]);
    expect({ shell, code }).toEqual({ shell, code: 0 });
    expect(out).toContain('belay complete --');
  }
  const { out } = await cli.belay(['completion', 'bash']);
  const script = `${out}\nbelay() { printf 'get\\ngap\\n'; }\nCOMP_WORDS=(belay ge)\nCOMP_CWORD=1\n_belay\necho "\${COMPREPLY[@]}"`;
  expect(execFileSync('bash', ['-c', script], { encoding: 'utf8' }).trim()).toBe('get');
});

// ── advice ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Words that follow "belay" in prose and are not subcommands. */
const PROSE = new Set([
  'process',
  'store',
  'master',
  'goes',
  'writes',
  'annotations',
  'itself',
  'keeps',
  'wrote',
  'has',
  'is',
  'does',
  'needs',
  'on',
  'of',
  'in',
  'was',
]);

function subcommandsOf(command: Command): ReadonlyMap<string, Command> {
  return new Map(command.commands.map((c) => [c.name(), c]));
}

function sources(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory())
      return ['testing', 'simulator', 'member'].includes(entry.name) ? [] : sources(path);
    return entry.name.endsWith('.ts') && !entry.name.includes('.test.') ? [path] : [];
  });
}

/** The commands that a text suggests, such as `belay host token NAME`. */
function advised(file: string): readonly string[] {
  const text = readFileSync(file, 'utf8').replace(/^\s*(\*|\/\/|\/\*\*).*$/gm, '');
  return [
    ...text.matchAll(
      /\bbelay ([a-z][a-z-]*(?: [a-z][a-z-]*)?)((?: +--?[a-z][a-z-]*(?:[ =][A-Z]+)?| +[A-Z]+| +\$\{[^}]+\})*)/g,
    ),
  ].map(([, words = '', rest = '']) => words + rest);
}

test('every command that a message advises exists, with its options', () => {
  const program = buildProgram('0');
  const wrong: string[] = [];
  let checked = 0;
  for (const file of sources(new URL('../../..', import.meta.url).pathname)) {
    for (const advice of advised(file)) {
      const [first = '', second = ''] = advice.split(' ');
      if (PROSE.has(first)) continue;
      const subcommand = subcommandsOf(program).get(first);
      const child = subcommand === undefined ? undefined : subcommandsOf(subcommand).get(second);
      const options = (child ?? subcommand)?.options.flatMap((o) => [o.long, o.short]) ?? [];
      const unknown = [...advice.matchAll(/ (--?[a-z][a-z-]*)/g)]
        .map(([, o = '']) => o)
        .filter((o) => o !== '--help' && !options.includes(o));
      const isGroup =
        subcommand !== undefined &&
        subcommand.commands.length > 0 &&
        subcommand.registeredArguments.length === 0;
      const groupAlone = isGroup && child === undefined;
      if (subcommand === undefined || groupAlone || unknown.length > 0)
        wrong.push(`${file.replace(/^.*\/src\//, '')}: belay ${advice}`);
      checked++;
    }
  }
  expect(checked).toBeGreaterThan(30);
  expect(wrong).toEqual([]);
});
