/** Declares `belay adopt` and its subcommands. */

import type { CliCommand } from '../../core/command.ts';

export function adoptCommands(program: CliCommand): void {
  const adopt = program
    .subcommand('adopt <name>', 'print the document that adopts or watches a running replica set')
    .option('--keyfile <file>', "a copy of the members' keyfile, unless they use X.509")
    .option('--certificate <file>', 'key and certificate for the new members, if the set uses TLS')
    .option('--kubernetes', 'print a custom resource, which adopts the set into pods')
    .option('--watch', 'only watch the set, with a clusterMonitor login')
    .option('--dry-run', 'do not store the Secrets that the document refers to')
    .examples(
      'export BELAY_ADOPT_URI=mongodb://db1:27017,db2:27017/   # or enter it at the prompt',
      'belay adopt orders --keyfile mongodb.key > orders.yaml',
      'belay adopt orders --watch | belay apply -f -',
    )
    .run(async (c, o, name) => (await import('./adopt.ts')).discover(c, name, o));
  const add = (name: 'finish' | 'abort' | 'resume', description: string): CliCommand =>
    adopt
      .subcommand(`${name} <name>`, description)
      .waits('the operation to finish', '6h')
      .option('--plan', 'show the steps without running them')
      .run(async (c, o, database) => (await import('./adoption.ts'))[name](c, database, o));
  add('finish', 'remove the last old member and replace the old key')
    .option('-y, --yes', 'do not ask')
    .examples('belay adopt finish orders');
  add('abort', "give the replica set back to its old members, and delete Belay's").examples(
    'belay adopt abort orders',
  );
  add('resume', 'continue after another tool has changed the members, or instead of an abort').examples(
    'belay adopt resume orders',
  );
}
