import type { CliCommand } from '../../core/command.ts';
import { collect, timeOption } from '../../core/options.ts';

export function siteCommands(program: CliCommand): void {
  program
    .command('site')
    .description('continue without a site')
    .subcommand(
      'failover <site>',
      'move every database away from a site, and force those that have lost their majority',
    )
    .option('--plan', 'show what is forced and which writes are at risk, and change nothing')
    .option(
      '-f, --filename <file>',
      'apply this file first, which ends the pause after a state restore (repeatable)',
      collect,
    )
    .option('--even-if-writing', 'continue although the site still accepts writes, and give those up')
    .acceptsLosses('writes', 'restorable-times', 'backups', 'protection')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(timeOption('--timeout <duration>', 'time to wait for each database', '5m'))
    .examples('belay site failover prague --plan', 'belay site failover prague --yes')
    .run(async (c, o, site) => (await import('./failover.ts')).failover(c, site, o));
}
