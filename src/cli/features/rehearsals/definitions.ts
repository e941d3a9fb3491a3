import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';
import { collect, numberOrText } from '../../core/options.ts';

const indexOption = (flags: string, description: string): Option =>
  new Option(flags, `${description} (repeatable)`).argParser(collect).conflicts(['to', 'filename']);

export function rehearseCommand(program: CliCommand): void {
  program
    .subcommand('rehearse <database>', 'try an upgrade or an index change on a copy, with sampled queries')
    .addOption(
      new Option('--to <version>', 'rehearse the upgrade to this release or release series').conflicts(
        'filename',
      ),
    )
    .option('-f, --filename <file>', 'rehearse the upgrade to the spec.version in this file')
    .option('--no-raise-fcv', 'do not run the samples with the FCV of the new series too')
    .addOption(indexOption('--create-index <key>', 'rehearse creating an index with this key, in JSON'))
    .addOption(indexOption('--hide-index <name>', 'rehearse hiding this index'))
    .addOption(indexOption('--unhide-index <name>', 'rehearse unhiding this index'))
    .addOption(indexOption('--drop-index <name>', 'rehearse dropping this index'))
    .option('--collection <db.collection>', 'collection of the index')
    .addOption(
      indexOption('--index-options <json>', 'options in Extended JSON, once for all new indexes or for each'),
    )
    .option('--sample-for <duration>', 'how long to sample, up to 30m (default: 1m)')
    .option('--rate <number>', 'commands that a member records per second (default: 20)', numberOrText)
    .option('--limit <number>', 'samples to keep (default: 5000)', numberOrText)
    .option('--secondaries', 'sample the secondaries too; parts of their reads can reach a physical backup')
    .option('--host <name>', 'host or member for the samples and the copy (default: a secondary)')
    .option('--name <name>', 'name of the Rehearsal (default: generated)')
    .addOption(new Option('--strict', 'exit with 1 if the result is incomplete').conflicts('wait'))
    .option('--plan', 'show the steps without running them')
    .waits('it to finish', '24h')
    .addHelpText(
      'after',
      '\nExits with 0 for no regressions, 10 for regressions, and 1 if the rehearsal failed.',
    )
    .examples(
      'belay rehearse orders --to 8.0 --sample-for 10m',
      `belay rehearse orders --collection shop.orders --create-index '{"status": 1}'`,
    )
    .run(async (c, o, database) => (await import('./commands.ts')).rehearse(c, database, o));
}
