/** Declares `belay doctor`. */
import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';
import { flag, text } from '../../core/options.ts';

export function doctorCommand(program: CliCommand): void {
  program
    .subcommand('doctor', 'check the installation for problems')
    .option('--bin-dir <dir>', 'directory of MongoDB binaries')
    .option('--production', 'check the production checklist instead; needs the admin role')
    .addOption(
      new Option(
        '--allow-one-machine',
        'check for production, but require no redundancy if there is one host',
      ).implies({ production: true }),
    )
    .run(async (c, o) =>
      flag(o, 'production')
        ? (await import('./production.ts')).checkProduction(c, flag(o, 'allowOneMachine'))
        : (await import('./commands.ts')).doctor(c, text(o, 'binDir')),
    );
}
