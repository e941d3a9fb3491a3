/** The options of `belay backup` and `belay restore`. Their code is loaded when they run. */

import { InvalidArgumentError, Option } from 'commander';
import { POSITION_EXAMPLE, parsePosition } from '../../../base/oplogPosition.ts';
import type { CliCommand } from '../../core/command.ts';
import { type Action, collect, numberOrText, type Options, parseCount, text } from '../../core/options.ts';

/** Accepts names as commands print them, such as `backups/nightly`. */
const bare = (word: string): string =>
  word.replace(/^(mongodb|mdb|backups?|restores?|backupstorages?)\//i, '');

const action =
  (name: Exclude<keyof typeof import('./commands.ts'), 'runRestore'>): Action =>
  async (context, options: Options, ...words) => {
    const run: Action = (await import('./commands.ts'))[name];
    const backup = text(options, 'backup');
    const given = text(options, 'time');
    const time =
      given === undefined ? undefined : (await import('./restorePoint.ts')).parseTime(given, context.now());
    const [from, file] = [text(options, 'from'), text(options, 'transform')];
    const transform =
      file === undefined
        ? undefined
        : await (await import('./transformFile.ts')).readTransform(context, file);
    const read = { time, transform, backup: backup && bare(backup), from: from && bare(from) };
    await run(context, { ...options, ...read } as never, ...words.map(bare));
  };

const describe =
  (kind: string): Action =>
  async (context, _, name) =>
    (await import('../resources/describe.ts')).describe(context, [kind, bare(name)]);

const FINISH = 'it to finish';

export function backupCommands(program: CliCommand): void {
  const backup = program.command('backup').description('take, list, test and delete backups');
  backup
    .subcommand('create <database>', 'back up a database')
    .waits(FINISH, '24h')
    .option('--name <name>', 'name of the Backup (default: generated)')
    .option('--storage <name>', 'BackupStorage (default: spec.backup.storage)')
    .option('--type <type>', 'snapshot, or logical or physical, which are not encrypted (default: snapshot)')
    .option('--compression <algorithm>', 'compression (default: spec.backup.compression)')
    .option('--expire-after <duration>', 'delete the backup after this time, such as 30d')
    .examples(
      'belay backup create orders',
      'belay backup create orders --name before-migration --expire-after 30d',
    )
    .run(action('createBackup'));
  backup
    .subcommand('list [database]', 'list backups, oldest first')
    .option(
      '--storage <name>',
      'read the list from this BackupStorage, including backups that are not imported',
    )
    .option('--source <directory>', 'list only the backups of this source, as shown by -o wide')
    .addOption(new Option('-A, --all-namespaces', 'list backups in all namespaces').conflicts('storage'))
    .run(async (c, o, name) => (await import('./list.ts')).listBackups(c, o, name && bare(name)));
  backup
    .subcommand('report [database]', 'list the restorable periods, their gaps, and each proof and drill')
    .option(
      '--since <time>',
      'a time such as 2026-01-01T00:00:00Z, or a duration ago such as 365d (default: the first record)',
    )
    .option('--until <time>', 'a time, or a duration ago (default: now)')
    .examples('belay backup report', 'belay backup report orders --since 365d -o json')
    .run(async (c, o, name) => (await import('./report.ts')).report(c, o, name && bare(name)));
  backup.subcommand('describe <backup>', 'show the details of a backup').run(describe('backup'));
  backup
    .subcommand('cancel <backup>', 'cancel a waiting or running backup')
    .waits(FINISH, '5m')
    .run(async (c, o, name) => (await import('../../core/jobs.ts')).cancelJob(c, 'backups', bare(name), o));
  backup
    .subcommand('delete [backups...]', 'delete backups and their files')
    .waits(FINISH, '5m')
    .option('--of-deleted <database>', 'delete all backups of the deleted databases with this name')
    .option('--keep-backups', 'delete only the objects and leave the files on the storage')
    .option('--ignore-not-found', 'succeed although a named backup does not exist')
    .option('-y, --yes', 'skip the confirmation prompt')
    .acceptsLosses('restorable-times')
    .run(action('deleteBackups'));
  backup
    .subcommand('import <storage>', 'create Backup objects for the backups on a storage')
    .option('--source <directory>', 'import only the backups of this source, as shown by backup list -o wide')
    .option('--original-names', 'give the backups the names that they had, instead of generated ones')
    .run(async (c, o, name) => (await import('./list.ts')).importBackups(c, o, bare(name)));
  backup
    .subcommand(
      'approve [storage]',
      "let a storage keep the users' passwords and the CA's key, or list which do",
    )
    .run(async (c, _, name) => (await import('./approve.ts')).approve(c, name && bare(name)));
  backup
    .subcommand('drill <database>', 'test a backup by restoring it into a scratch database')
    .waits(FINISH, '24h')
    .option('--name <name>', 'name of the RestoreDrill (default: generated)')
    .option('--backup <name>', 'backup to test (default: the latest restorable write)')
    .option('--storage <name>', 'test the newest backup on this BackupStorage')
    .option('--collection <db.collection>', 'collection to query after the restore')
    .option('--filter <json>', 'query filter in Extended JSON (default: {})')
    .option('--min-count <number>', 'fail if fewer documents match (default: 1)', numberOrText)
    .option(
      '--host <name>',
      "host for the scratch database (repeatable; default: the source's hosts)",
      collect,
    )
    .option('--memory <size>', 'memory of the scratch database, per shard (default: 2Gi)')
    .option(
      '--time-limit <duration>',
      'fail the drill after this time; auto: after 6h without progress (default: 6h)',
    )
    .addHelpText('after', "\nThe database's spec.backup.drill overrides these defaults.")
    .examples(
      `belay backup drill orders --collection shop.orders --filter '{"status": "paid"}' --min-count 1000`,
    )
    .run(action('drill'));
}

const BACKUP_TO_RESTORE =
  'backup to restore; without --time, to its own time (default: the one that reaches --time)';

const allowLessProtection = (): Option =>
  new Option(
    '--allow-less-protection',
    "accept weaker TLS settings or more public access than the backup's database had",
  );

const storage = (): Option =>
  new Option('--storage <name>', 'read only this BackupStorage (default: whichever has the data and works)');

const pauseExpiry = (): Option =>
  new Option('--pause-expiry', 'keep TTL indexes from deleting restored documents until belay resume-expiry');

const position = (help = 'restore the writes before this oplog position; needs a snapshot'): Option =>
  new Option('--position <seconds:increment>', help).conflicts('time').argParser((value) => {
    if (parsePosition(value) !== undefined) return value;
    throw new InvalidArgumentError(`Expected an oplog position such as ${POSITION_EXAMPLE}.`);
  });

const transform = (): Option =>
  new Option(
    '--transform <file>',
    'change the data before anybody can connect, with the steps in this JSON or YAML file',
  );

const replacing = (command: CliCommand): CliCommand =>
  command
    .waits(FINISH, '24h')
    .addOption(
      new Option(
        '--previous-data <choice>',
        'keep the current data (the default), keep it as a safety backup, or discard it',
      ).choices(['keep', 'backup', 'discard']),
    )
    .option('--skip-checks', 'restore without checks or corrections; the result may differ from the source')
    .addOption(pauseExpiry())
    .option('--keep-for <duration>', 'how long it can be undone (default: 24h)')
    .option('--start-within <duration>', 'fail if it has not started after this time (default: 30m)')
    .option('--name <name>', 'name of the Restore (default: generated)')
    .option('--plan', 'show the steps and what they destroy without running them')
    .option('-y, --yes', 'skip the confirmation prompt');

export function restoreCommands(program: CliCommand): void {
  const restore = program.command('restore').description('restore or clone a database from a backup');
  const time = (): Option =>
    new Option(
      '--time <timestamp>',
      'point in time to restore to, such as 2026-11-29T10:00:00Z, an age such as 15m, or latest for the end of the saved oplog (default without --backup: latest)',
    );
  replacing(
    restore.subcommand(
      'create <database>',
      "restore a backup over a database's data, or under other names with --as",
    ),
  )
    .option('--backup <name>', BACKUP_TO_RESTORE)
    .option('--from <database>', "restore this other database's data, without its users")
    .option('--backup-namespace <name>', "namespace of the backup or of --from (default: the database's)")
    .addOption(transform())
    .addOption(storage())
    .addOption(time())
    .addOption(position())
    .addOption(allowLessProtection())
    .acceptsLosses('writes', 'protection')
    .option('--collection <db.collection>', 'restore only this collection, or db.* (repeatable)', collect)
    .option(
      '--databases <names>',
      "comma-separated application databases for which the * in --collection '*.NAME' stands",
    )
    .option(
      '--as <db.collection>',
      'get the collections back from a snapshot under this new name, without downtime; for several, * stands for the old name',
    )
    .addOption(
      new Option(
        '--replace',
        'swap the collections from a snapshot in for the current ones, without downtime',
      ).conflicts('as'),
    )
    .option(
      '--users',
      "also bring back deleted users and another database's; with --replace or --as, the missing users and roles of each db.*",
    )
    .addOption(
      new Option('--users-only', 'bring back only those users and roles, and no collections').conflicts([
        'users',
        'as',
        'replace',
      ]),
    )
    .examples(
      'belay restore create orders --backup before-migration',
      'belay restore create staging --from orders --transform mask.yaml',
      "belay restore create orders --time 2026-11-29T10:00:00Z --collection 'shop.*' --replace",
      'belay restore create orders --time 2026-11-29T10:00:00Z --collection shop.orders --as shop.orders_old',
      "belay restore create orders --time 15m --collection 'shop.*' --as 'shop_before.*'",
      "belay restore create orders --time 15m --collection shop.orders --collection shop.carts --as 'shop.*_old'",
    )
    .run(action('createRestore'));
  restore
    .subcommand(
      'clone <source> <new-name>',
      'create a new database from a backup, even of a deleted database',
    )
    .waits(FINISH, '24h')
    .option('--backup <name>', BACKUP_TO_RESTORE)
    .addOption(storage())
    .addOption(time())
    .addOption(position())
    .addOption(pauseExpiry())
    .addOption(transform())
    .option('--no-pause-expiry', 'let TTL indexes delete documents, although the clone is of an earlier time')
    .addOption(allowLessProtection())
    .acceptsLosses('writes', 'protection')
    .option(
      '--members <number>',
      'members of each replica set (default: 3, or fewer like a sharded source)',
      parseCount,
    )
    .addOption(
      new Option(
        '-f, --filename <file>',
        'take the settings from the MongoDB <new-name> in this file',
      ).conflicts('members'),
    )
    .examples(
      'belay restore clone orders orders-copy --members 1',
      'belay restore clone orders orders -f orders.yaml',
    )
    .run(action('clone'));
  restore
    .subcommand('recover <database>', 'create a lost database again, with its spec, users and latest data')
    .waits(FINISH, '24h')
    .option(
      '--storage <name>',
      'BackupStorage that has its backups (default: the one in the files that has the latest data)',
    )
    .option(
      '-f, --filename <file>',
      'first apply the Secrets, BackupStorages and users in this file; a MongoDB in it replaces the recorded spec (repeatable)',
      collect,
    )
    .option('--trial', 'give it no backups, and make the storages in the files read-only')
    .option('--backup <name>', 'backup to restore with its oplog (default: the latest data)')
    .option('--from-namespace <name>', 'namespace that the database had (default: the current one)')
    .option('--members <number>', 'members of each replica set (default: as recorded)', parseCount)
    .addOption(pauseExpiry())
    .option('--set-is-lost', 'recover although the original may be running, and give up its later writes')
    .acceptsLosses('writes', 'protection')
    .option('--take-over', 'manage the members that still run, with their data, and restore nothing')
    .option('--print', 'change nothing, and print the MongoDB to edit it for -f')
    .examples(
      'belay restore recover orders -f storage.yaml',
      'belay restore recover orders -f storage.yaml --trial --members 1',
      'belay restore recover orders -f storage.yaml --take-over',
    )
    .run(async (c, o, name) => (await import('./recover.ts')).recover(c, o, bare(name)));
  restore
    .subcommand(
      'find <database>',
      'find drops and bursts of deletes or updates, and how to restore to before them',
    )
    .option(
      '--since <time>',
      'a time such as 2026-11-29T10:00:00Z, or a duration ago such as 2d (default: 1h before --until)',
    )
    .option('--until <time>', 'a time, or a duration ago (default: the end of the saved oplog)')
    .option('--collection <namespace>', 'only this DATABASE or DATABASE.COLLECTION')
    .addOption(
      new Option(
        '--writes',
        'instead count all writes by collection, and list the changes to users, roles and indexes',
      ).conflicts(['all', 'limit']),
    )
    .option('--all', 'include recurring writes, such as those of TTL indexes')
    .option(
      '--limit <number>',
      'number of rows; the largest of each kind are chosen (default: 20)',
      parseCount,
    )
    .examples(
      'belay restore find orders --since 2d --collection shop.orders',
      'belay restore find orders --writes --since 1d',
    )
    .run(async (c, o, name) => (await import('./find.ts')).find(c, o, bare(name)));
  restore
    .subcommand(
      'revert <database>',
      'take back one mistake while the application runs, and keep later writes',
    )
    .waits(FINISH, '24h')
    .addOption(position('the position of a row of belay restore find, or of the first wrong write'))
    .option(
      '--time <time>',
      'instead, select all writes from this time or age on; needs --until and --collection',
    )
    .option(
      '--until <time>',
      "last second of the selection, or the position after it (default: the row's end)",
    )
    .option(
      '--collection <db.collection>',
      "select this collection, or db.* (repeatable; default: the row's)",
      collect,
    )
    .option(
      '--databases <names>',
      "comma-separated application databases for which the * in --collection '*.NAME' stands",
    )
    .option('--writes <kinds>', 'select each insert, update or delete, however it was sent; comma-separated')
    .option('--fields <names>', 'take back only the updates of these fields; comma-separated')
    .option('--filter <json>', 'select only the documents that match this query before or after the write')
    .option(
      '--backup <name>',
      'snapshot to recover the earlier documents from (default: the last one before)',
    )
    .option('--keep-for <duration>', 'how long it can be undone (default: 24h)')
    .option('--start-within <duration>', 'fail if it has not started after this time (default: 30m)')
    .option('--name <name>', 'name of the Restore (default: generated)')
    .option('--plan', 'count the selected writes and show examples without changing data')
    .option('-y, --yes', 'skip the preview and the confirmation prompt')
    .examples(
      'belay restore revert orders --position 1795946400:17 --plan',
      'belay restore revert orders --position 1795946400:17 --fields price',
      `belay restore revert orders --time 2h --until 1h --collection shop.users --writes delete --filter '{"plan": "pro"}'`,
    )
    .run(async (c, o, name) => (await import('./revert.ts')).revert(c, o, bare(name)));
  replacing(restore.subcommand('undo <restore>', 'return to the data that a restore replaced'))
    .examples('belay restore undo orders-20261129-100000-3fa1')
    .run(action('undoRestore'));
  restore
    .subcommand('list [database]', 'list restores, oldest first')
    .option('-A, --all-namespaces', 'list restores in all namespaces')
    .run(async (c, o, name) => (await import('./list.ts')).listRestores(c, o, name && bare(name)));
  restore.subcommand('describe <restore>', 'show the details of a restore').run(describe('restore'));
}
