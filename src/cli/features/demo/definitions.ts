/** Declares `belay demo`. */
import type { CliCommand } from '../../core/command.ts';
import { withInstallFlags } from '../install/definitions.ts';

export function demoCommand(program: CliCommand): void {
  withInstallFlags(program.command('demo'))
    .description('run a temporary control plane and replica set')
    .option('-f, --filename <file>', 'document to apply')
    .option('--once', 'exit after a test write and read')
    .option('--simulate', 'run the simulator instead of MongoDB')
    .option('--no-color', 'disable coloured output')
    .action(async (o) => (await import('./commands.ts')).demo(o, program.io));
}
