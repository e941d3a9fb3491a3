/** The rules of docs/reference/scripts.md, for each command of the program. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { expect, onTestFinished, test } from 'vitest';
import {
  belay,
  makeCli,
  ORDERS_YAML,
  type Ran,
  scriptedIo,
  USER_YAML,
} from '../../../test/support/cli/rig.ts';
import { SECOND } from '../../base/units.ts';
import { buildProgram } from '../program.ts';
import { CliCommand } from './command.ts';
import { scriptable } from './conventions.ts';

const wordsOf = (command: Command): readonly string[] =>
  command.parent === null ? [] : [...wordsOf(command.parent), command.name()];
const nameOf = (command: Command): string => wordsOf(command).join(' ');
const has = ({ options }: Command, flag: string): boolean => options.some(({ long }) => long === flag);

const COMMANDS = scriptable(buildProgram('0'));

test('every command accepts --yes and -o json', async () => {
  expect(COMMANDS.length).toBeGreaterThan(100);
  const program = buildProgram('0', scriptedIo());
  for (const command of scriptable(program)) {
    let received: unknown;
    command.action(() => {
      received = command.opts();
    });
    const required = [
      ...command.registeredArguments.filter((each) => each.required).map(() => 'x'),
      ...command.options.filter((each) => each.mandatory).flatMap(({ long = '' }) => [long, 'x']),
    ];
    await program.parseAsync([...wordsOf(command), ...required, '--yes', '-o', 'json'], { from: 'user' });
    expect(received, nameOf(command)).toMatchObject({ yes: true, output: 'json' });
  }
});

test('with -o json, every command reports an invalid command line as JSON', async () => {
  for (const words of [...COMMANDS.map((each) => [...wordsOf(each), '--yse']), ['restore'], ['gett']]) {
    const { code, out, err } = await belay(['-o', 'json', ...words]);
    expect([code, out, JSON.parse(err).code], words.join(' ')).toEqual([2, '', 'Usage']);
  }
  expect((await belay(['suspend', '-o', 'json', '--help'])).out).toMatch(/^Usage: /);
});

test('the manual states the JSON of every command', () => {
  const page = readFileSync(new URL('../../../docs/reference/scripts.md', import.meta.url), 'utf8');
  const cells = page.match(/^\| [^|]+/gm)?.join('') ?? '';
  const startsJob = (command: Command): boolean => has(command, '--plan') && has(command, '--no-wait');
  const others = COMMANDS.filter((command) => !startsJob(command)).map(nameOf);
  expect(others.filter((name) => !cells.includes(`\`${name}\``))).toEqual([]);
});

test('a new command with --plan exits with 10 by itself', async () => {
  const program = new CliCommand('belay', scriptedIo({ env: { XDG_CONFIG_HOME: '/nonexistent' } }));
  program
    .subcommand('new', '')
    .option('--plan')
    .run(async () => {});
  await expect(program.parseAsync(['new', '--plan'], { from: 'user' })).rejects.toMatchObject({ code: 10 });
});

/** Runs command lines as a script does, while the control plane's clock advances. */
async function script(): Promise<(line: string) => Promise<Ran>> {
  const cli = await makeCli();
  onTestFinished(cli.close);
  const windows = '  maintenance: { windows: [{ days: [Sun], start: "02:00", duration: 1h }] }\n';
  const stdin = `${ORDERS_YAML}${windows}---\n${USER_YAML}`;
  expect(await cli.belay(['apply', '-q', '-f', '-'], { stdin })).toMatchObject({ code: 0 });
  for (const name of ['db1', 'spare'])
    await cli.api.store.create({ kind: 'Host', namespace: 'default', name, spec: {} });
  await cli.api.clock.advance(30 * SECOND);
  return async (line) => {
    const running = cli.belay([...line.split(' '), '--yes', '-q', '-o', 'json'], { stdin });
    for (;;) {
      const ran = await Promise.race([running, new Promise<null>((done) => setTimeout(done, 5, null))]);
      if (ran !== null) return ran;
      await cli.api.clock.advance(SECOND);
    }
  };
}

test('asking for the present state succeeds, and its plan has no changes', async () => {
  const run = await script();
  const [{ name, hostName }] = JSON.parse((await run('get mongodb orders')).out).status.members;
  for (const line of [
    'apply -f -',
    'resume orders',
    'resume-expiry orders',
    'override-windows orders --end',
    'raise-fcv orders',
    `switchover orders ${name}`,
    `move orders ${name} --to ${hostName}`,
    'silence orders --end',
    'maintenance switch on',
    'host drain spare',
    'host drain spare --undo',
    'host lost spare --undo',
    'suspend orders',
  ]) {
    await run(line);
    const { code, out, err } = await run(line);
    expect.soft(code, `${line}: ${err}${out}`).toBe(0);
    expect.soft(() => JSON.parse(out), line).not.toThrow();
    const command = COMMANDS.find((each) => line.startsWith(`${nameOf(each)} `));
    if (command && has(command, '--plan') && !line.endsWith('--undo'))
      expect.soft(await run(`${line} --plan`), line).toMatchObject({ code: 0 });
  }
});

test('a command that has only text prints it as a message', async () => {
  const run = await script();
  const { id } = JSON.parse((await run('token create ci')).out);
  expect(JSON.parse((await run(`token revoke ${id}`)).out)).toEqual({ message: `token ${id} revoked` });
});

test('delete --ignore-not-found deletes the objects that exist, and can be repeated', async () => {
  const run = await script();
  const outcomes = async (line: string): Promise<unknown> => {
    const { code, out } = await run(`${line} --ignore-not-found`);
    return [code, ...JSON.parse(out).map(({ outcome }: { outcome: string }) => outcome)];
  };
  expect(await run('delete mongodbuser orders-app nope')).toMatchObject({ code: 1, out: '' });
  expect(await outcomes('delete mongodbuser orders-app nope')).toEqual([0, 'Deleted', 'NotFound']);
  expect(await outcomes('delete -f - --delete-backups')).toEqual([0, 'NotFound', 'Deleted']);
  expect(await outcomes('delete -f - --delete-backups')).toEqual([0, 'NotFound', 'NotFound']);
  expect(await outcomes('backup delete nope')).toEqual([0, 'NotFound']);
});
