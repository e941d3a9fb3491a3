/** Declares the commands that adopt or migrate an existing deployment. */

import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';
import { collect, numberOrText, parseTimeout } from '../../core/options.ts';
import { withStorageOptions } from '../init/definitions.ts';

export function adoptCommands(program: CliCommand): void {
  const discovery = program
    .subcommand('adopt <name>', 'print the document that adopts, backs up or watches an existing database')
    .option('--keyfile <file>', "a copy of the members' keyfile, unless they use X.509")
    .option('--certificate <file>', 'key and certificate for the new members, if the old ones use TLS')
    .option('--kubernetes', 'print a custom resource, which adopts the set into pods')
    .option('--watch', 'only watch the set, with a clusterMonitor login')
    .addOption(
      new Option('--backups-only', 'only back the set up, from one hidden member without a vote').conflicts([
        'watch',
        'kubernetes',
      ]),
    );
  const adopt = withStorageOptions(discovery)
    .option('--dry-run', 'do not store the Secrets that the document refers to')
    .examples(
      'export BELAY_ADOPT_URI=mongodb://db1:27017,db2:27017/   # or enter it at the prompt',
      'belay adopt shop --storage s3 > shop.yaml   # a standalone server, with a root user in the connection string',
      'belay adopt orders --keyfile mongodb.key > orders.yaml',
      'belay adopt orders --backups-only --storage s3 --keyfile mongodb.key > orders.yaml',
      'belay adopt orders --watch | belay apply -f -',
    )
    .run(async (c, o, name) => (await import('./adopt.ts')).discover(c, name, o));
  const add = (name: 'finish' | 'abort' | 'resume', description: string): CliCommand =>
    adopt
      .subcommand(`${name} <name>`, description)
      .waits('the operation to finish', '6h')
      .option('--plan', 'show the steps without running them')
      .run(async (c, o, database) => (await import('./adoption.ts'))[name](c, database, o));
  add('finish', 'give up the way back; for a replica set, remove its last old member and its key')
    .option('-y, --yes', 'do not ask')
    .examples('belay adopt finish orders');
  add('abort', "give the data back to the old members or server, and delete Belay's members").examples(
    'belay adopt abort orders',
  );
  add(
    'resume',
    "continue after another tool has changed the members or removed Belay's, or instead of an abort",
  ).examples('belay adopt resume orders');
}

export function migrateCommands(program: CliCommand): void {
  program
    .subcommand('migrate <name>', 'inspect another MongoDB, and print the documents that copy it into Belay')
    .option('--include <database>', 'copy only this application database (repeatable)', collect)
    .addOption(
      new Option('--exclude <database>', 'leave this database out (repeatable)')
        .argParser(collect)
        .conflicts('include'),
    )
    .option('--source-ca <file>', "CA of the source's certificates")
    .option('--source-certificate <file>', 'client key and certificate, if the source requires one')
    .option('--version <version>', "MongoDB version of the target (default: the closest to the source's)")
    .option(
      '--shards <count>',
      "shards of the target, or 0 for a replica set (default: the source's)",
      numberOrText,
    )
    .option('--members <count>', 'members of each replica set (default: 3)', numberOrText)
    .option('--kubernetes', 'print custom resources, which copy the data into pods')
    .option('--dry-run', 'do not store the Secret that the document refers to')
    .examples(
      'export BELAY_MIGRATE_URI=mongodb+srv://USER:PASSWORD@shop.example.com/   # or enter it at the prompt',
      'belay migrate orders > orders.yaml',
      'belay migrate orders --exclude scratch --shards 2 | belay apply -f -',
    )
    .run(async (c, o, name) => (await import('./migrate.ts')).migrate(c, name, o));
  program
    .subcommand('cutover <name>', 'finish a migration once the writes on its source have stopped')
    .option('--timeout <duration>', 'how long to wait for the writes to stop (default: 5m)', parseTimeout)
    .option(
      '--wait-for-clients',
      "wait until the source's recent writers have disconnected, and its index builds have ended (default)",
    )
    .option('--no-wait-for-clients', 'wait only for three seconds without a write; later writes are lost')
    .option('--force', 'do not wait for the source to be quiet; writes that were not copied are lost')
    .option('-y, --yes', 'do not ask before --force')
    .option('--no-wait', 'do not wait for the operation to finish')
    .option('--plan', 'show the steps without running them')
    .examples('belay cutover orders')
    .run(async (c, o, name) => (await import('./cutover.ts')).cutover(c, name, o));
  program
    .subcommand('restart-migration <name>', 'delete the data that a migration has copied, and copy it again')
    .waits('the operation to finish', '6h')
    .option('--plan', 'show the steps without running them')
    .option('-y, --yes', 'do not ask for confirmation')
    .examples('belay restart-migration orders')
    .run(async (c, o, name) => (await import('./cutover.ts')).restart(c, name, o));
}
