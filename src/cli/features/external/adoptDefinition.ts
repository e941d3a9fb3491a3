import type { Command } from 'commander';
import { type AddSubcommand, examples, flag, text } from '../../core/options.ts';

export function adoptCommand(program: Command, subcommand: AddSubcommand): Command {
  return examples(
    subcommand(
      program,
      'adopt <name>',
      'print the document that adopts or watches a running replica set',
      async (c, o, [name = '']) =>
        (await import('./adopt.ts')).discover(c, name, {
          watch: flag(o, 'watch'),
          kubernetes: flag(o, 'kubernetes'),
          keyfile: text(o, 'keyfile'),
          certificate: text(o, 'certificate'),
          dryRun: flag(o, 'dryRun'),
        }),
    )
      .option('--keyfile <file>', "a copy of the members' keyfile, unless they use X.509")
      .option('--certificate <file>', 'key and certificate for the new members, if the set uses TLS')
      .option('--kubernetes', 'print a custom resource, which adopts the set into pods')
      .option('--watch', 'only watch the set, with a clusterMonitor login')
      .option('--dry-run', 'do not store the Secrets that the document refers to'),
    'export BELAY_ADOPT_URI=mongodb://db1:27017,db2:27017/   # or enter it at the prompt',
    'belay adopt orders --keyfile mongodb.key > orders.yaml',
    'belay adopt orders --watch | belay apply -f -',
  );
}
