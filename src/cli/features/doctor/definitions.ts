/** Declares `belay doctor`. */
import type { CliCommand } from '../../core/command.ts';
import { flag, text } from '../../core/options.ts';

export function doctorCommand(program: CliCommand): void {
  program
    .subcommand('doctor', 'check the installation for problems')
    .option('--bin-dir <dir>', 'directory of MongoDB binaries')
    .option('--production', 'check the production checklist instead; needs the admin role')
    .run(async (c, o) =>
      flag(o, 'production')
        ? (await import('./production.ts')).checkProduction(c)
        : (await import('./commands.ts')).doctor(c, text(o, 'binDir')),
    );
}
