/** Declares the commands that read and change objects of any kind. */

import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';
import { fileOption, parseCount, parseTimeout, text, timeOption } from '../../core/options.ts';

export function readCommands(program: CliCommand): void {
  program
    .subcommand('status', 'show which databases, hosts and storages need attention')
    .run(async (c) => (await import('./status.ts')).status(c));
  program
    .subcommand('get <kind> [names...]', 'list objects, or get them by name')
    .option('-w, --watch', 'watch for changes')
    .option('-A, --all-namespaces', 'list objects in all namespaces')
    .option('-l, --selector <labels>', 'label selector: a=b,c!=d,e in (x,y)')
    .examples(
      'belay get mongodb -o wide',
      'belay get mongodb orders -w',
      'belay get mongodb/orders -o yaml',
      "belay get mongodb orders -o jsonpath='{.status.primary}'",
      'belay get all -A',
    )
    .run(async (c, o, ...words) => (await import('./get.ts')).get(c, words, o));
  program
    .subcommand('describe <kind> [name]', 'show the details of an object and suggested next steps')
    .run(async (c, _, ...words) => (await import('./describe.ts')).describe(c, words));
  program
    .subcommand('events [kind] [name]', 'list events, oldest first')
    .option('--limit <number>', 'maximum number of events', parseCount, 100)
    .option('--since <time>', 'earliest time, such as 12h or 2026-01-31T08:00:00Z')
    .option('--until <time>', 'only events before this time')
    .addOption(new Option('--type <type>', 'only events of this type').choices(['Normal', 'Warning']))
    .option('--reason <reason>', 'only events with this reason, such as PrimaryElected')
    .option('-w, --watch', 'watch for new events')
    .option('-A, --all-namespaces', 'list events in all namespaces')
    .run(async (c, o, ...words) => (await import('./events.ts')).events(c, words, o));
}

export function waitCommand(program: CliCommand): void {
  program
    .subcommand('wait <kind> [names...]', 'wait for a condition, phase or deletion')
    .option(
      '--for <condition>',
      'Ready, condition=NAME[=False], phase=NAME or delete; for an operation, backup, restore or drill, a state (default: Succeeded)',
    )
    .addOption(timeOption('--timeout <duration>', 'maximum time to wait', '2m'))
    .examples(
      'belay wait mongodb orders --for Ready --timeout 5m',
      'belay wait mongodb orders --for delete',
      'belay wait operation orders-restart-x7k2 --timeout 10m',
    )
    .run(async (c, o, ...words) => (await import('./wait.ts')).waitFor(c, words, o));
}

export function changeCommands(program: CliCommand): void {
  program
    .subcommand('apply', 'create or update objects from files')
    .addOption(fileOption())
    .option('-y, --yes', 'skip the confirmation prompt for a Restore')
    .acceptsLosses('writes', 'restorable-times', 'backups', 'protection')
    .option('--dry-run', 'validate on the server without saving')
    .option(
      '--wait',
      'wait until objects are Ready, backups and restores have finished, and maintenance tasks are granted',
    )
    .option('--timeout <duration>', 'timeout for --wait, per object (default: 5m)', parseTimeout)
    .examples('belay apply -f orders.yaml --wait', 'belay apply -f clusters/ --dry-run')
    .run(async (c, o) => (await import('./apply.ts')).apply(c, o));
  program
    .subcommand('edit <kind> [name]', 'change an object in your editor')
    .option('-y, --yes', 'skip the confirmation prompt for a disruptive change')
    .acceptsLosses('restorable-times', 'backups', 'protection')
    .examples('belay edit mongodb orders')
    .run(async (c, o, ...words) => (await import('./edit.ts')).edit(c, words, o));
  program
    .subcommand('patch <kind> [name]', 'change some fields of an object')
    .requiredOption('-p, --patch <json>', 'JSON merge patch; null removes a field')
    .option('-y, --yes', 'refuse a loss instead of asking about it')
    .acceptsLosses('restorable-times', 'backups', 'protection')
    .examples(`belay patch mongodb orders -p '{"spec":{"members":5}}'`)
    .run(async (c, o, ...words) => (await import('./edit.ts')).patch(c, words, text(o, 'patch') ?? '', o));
}

export function deleteCommand(program: CliCommand): void {
  program
    .subcommand('delete [kind] [names...]', "delete objects, including a database's data")
    .addOption(fileOption())
    .option(
      '--keep-backups',
      'leave the files of a Backup on its storage; those of a database stay by default',
    )
    .addOption(
      new Option('--delete-backups', "also delete a database's backups, which stay by default").conflicts([
        'keepBackups',
        'keepVolumes',
      ]),
    )
    .option('--keep-volumes', 'remove the processes but keep data and credentials')
    .option('--ignore-not-found', 'succeed although an object does not exist')
    .option('-y, --yes', 'skip the confirmation prompt')
    .acceptsLosses('writes', 'restorable-times', 'undo')
    .waits('the deletion to finish', '5m')
    .examples('belay delete mongodb orders --keep-volumes', 'belay delete -f orders.yaml --yes')
    .run(async (c, o, ...words) => (await import('./delete.ts')).remove(c, words, o));
}
