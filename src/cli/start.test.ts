/** What keeps the start of a short command quick. `npm run bench -- cli` measures it. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { scriptedIo } from '../../test/support/cli/rig.ts';
import { buildProgram } from './program.ts';

const IMPORT = /^(?:import|export) (?!type )(?:[^;'"]*? from )?'([^']+)';/gm;

/** The chain of static imports from `file` to a package that is slow to load; empty if there is none. */
function chainToSlowPackage(file: string, seen = new Set<string>()): readonly string[] {
  if (seen.has(file)) return [];
  seen.add(file);
  for (const [, name = ''] of readFileSync(file, 'utf8').matchAll(IMPORT)) {
    if (/^(commander$|eventsource-parser$|node:)/.test(name)) continue;
    const chain = name.startsWith('.') ? chainToSlowPackage(path.join(file, '..', name), seen) : [name];
    if (chain.length > 0) return [path.relative(import.meta.dirname, file), ...chain];
  }
  return [];
}

test.each([
  'main',
  'features/resources/get',
  'features/resources/describe',
  'features/resources/status',
  'features/resources/events',
  'features/resources/wait',
  'features/operations/list',
  'features/backups/list',
  'features/incidents/commands',
  'features/queries/commands',
  'features/queries/logs',
])('%s loads no schema and no further package', (name) => {
  expect(chainToSlowPackage(path.join(import.meta.dirname, `${name}.ts`))).toEqual([]);
});

test('a command has the same options when the others have none', () => {
  const helps = (firstWord?: string): readonly string[] =>
    buildProgram('0', scriptedIo(), { firstWord }).commands.map((command) =>
      [command, ...command.commands].map((each) => each.helpInformation()).join(''),
    );
  const all = helps();
  for (const [index, command] of buildProgram('0', scriptedIo()).commands.entries()) {
    const own = buildProgram('0', scriptedIo(), { firstWord: command.name() }).commands[index]!;
    expect([own, ...own.commands].map((each) => each.helpInformation()).join('')).toBe(all[index]);
  }
  expect(helps('get')).not.toEqual(all);
});
