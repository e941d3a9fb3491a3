/** Declares `belay doctor`. */
import type { CliCommand } from '../../core/command.ts';
import { text } from '../../core/options.ts';

export function doctorCommand(program: CliCommand): void {
  program
    .subcommand('doctor', 'check the installation for problems')
    .option('--bin-dir <dir>', 'directory of MongoDB binaries')
    .run(async (c, o) => (await import('./commands.ts')).doctor(c, { binDir: text(o, 'binDir') }));
}
