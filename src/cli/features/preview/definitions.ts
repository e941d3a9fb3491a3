/** Declares `belay plan`. */
import type { CliCommand } from '../../core/command.ts';
import { fileOption, files } from '../../core/options.ts';

export function planCommand(program: CliCommand): void {
  program
    .subcommand('plan', 'preview the steps that apply would run')
    .addOption(fileOption())
    .addHelpText('after', '\nExit codes: 0 no changes; 10 changes planned; 4 refused.')
    .run(async (c, o) => (await import('./commands.ts')).plan(c, files(o)));
}
