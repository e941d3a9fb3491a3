/** Declares `belay connect` and `belay reset-password`. */

import type { CliCommand } from '../../core/command.ts';
import { flag, text } from '../../core/options.ts';

export function passwordCommand(program: CliCommand): void {
  program
    .subcommand('reset-password <user>', 'replace the password of a MongoDBUser')
    .option(
      '--password-file <file>',
      'file with the password, or - for standard input (default: generate one)',
    )
    .option('--end-connections', "also log out the user's open connections")
    .run(async (c, o, user) =>
      (await import('./password.ts')).resetPassword(
        c,
        user,
        text(o, 'passwordFile'),
        flag(o, 'endConnections'),
      ),
    );
}

export function connectCommand(program: CliCommand): void {
  program
    .subcommand('connect <name> [shellArguments...]', 'open mongosh, or print the connection string')
    .option('--print', 'print the connection string only')
    .option('--public', 'use the addresses for external clients')
    .option('--certificate <file>', 'PEM file with the client key and certificate')
    .option('--user <name>', 'MongoDBUser or system user; the connection string includes its password')
    .examples(
      'belay connect orders --user orders-app',
      'belay connect orders --user orders-app --print',
      "belay connect orders --user orders-app -- --eval 'db.hello().primary'",
    )
    .run(async (c, o, name, ...shellArguments) =>
      (await import('./connect.ts')).connect(c, name, shellArguments, o),
    );
}
