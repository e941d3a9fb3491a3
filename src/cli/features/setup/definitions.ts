import { resolve } from 'node:path';
import { InvalidArgumentError, Option } from 'commander';
import { DEFAULT_SERIES } from '../../../model/mongodb/series.ts';
import { type CliCommand, COMMON } from '../../core/command.ts';
import type { Arguments } from './environmentFile.ts';

/** The units set these, or take them from the environment because they can contain a secret. */
const NOT_OPTIONS = [
  '--data',
  '--join-token',
  '--install-mirror',
  '--store',
  '--master-key-file',
  '--tls',
  '--listen',
  '--agent-listen',
];

/** `belay setup agent` and `belay setup server` take the options of those commands, which must be defined already. */
export function setupCommands(program: CliCommand): void {
  const setup = program
    .command('setup')
    .description('install the agent or the control plane as a systemd service');
  const define = (name: string, action: 'setUpAgent' | 'setUpServer', description: string): CliCommand => {
    const command = setup.command(name).description(description);
    for (const option of program.commands.find((daemon) => daemon.name() === name)?.options ?? [])
      if (!NOT_OPTIONS.includes(option.long ?? '')) command.addOption(option);
    return command.action(async () =>
      (await import('./commands.ts'))[action](givenTo(command), program.io, command.opts()),
    );
  };
  define(
    'agent',
    'setUpAgent',
    'create the user and units, join with BELAY_JOIN_TOKEN and start the agent',
  ).addOption(
    new Option(
      '--tune-kernel [series]',
      'apply the kernel settings that this MongoDB release series recommends',
    )
      .preset(DEFAULT_SERIES)
      .argParser(parseSeries),
  );
  define('server', 'setUpServer', 'create the user, master key and unit, and start the control plane');
}

function parseSeries(text: string): string {
  if (/^\d+\.\d+$/.test(text)) return text;
  throw new InvalidArgumentError('Expected a release series such as 7.0 or 8.0.');
}

/** The options for the service. */
const givenTo = (command: CliCommand): Arguments =>
  new Map(
    command.options
      .filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli')
      .filter((option) => option.long !== '--tune-kernel' && option.helpGroupHeading !== COMMON)
      .map((option) => {
        const values = option.required
          ? [command.getOptionValue(option.attributeName())].flat().map(String)
          : [];
        return [
          option.long ?? '',
          /<(file|dir)>/.test(option.flags) ? values.map((path) => resolve(path)) : values,
        ];
      }),
  );
