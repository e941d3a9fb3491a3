/** Declares `belay demo`. */
import type { CliCommand } from '../../core/command.ts';
import { withInstallFlags } from '../install/definitions.ts';

export function demoCommand(program: CliCommand): void {
  withInstallFlags(program.command('demo'))
    .description('run a temporary control plane and replica set, and take back a mistake in it')
    .option('-f, --filename <file>', 'only create the databases in this file')
    .option('--once', 'exit instead of leaving the database running')
    .option('--simulate', 'run the simulator instead of MongoDB')
    .option('--no-color', 'disable coloured output')
    .action(async (o) => (await import('./commands.ts')).demo(o, program.io));
}
