/** The definition of `belay reset-password`. */
import type { Command } from 'commander';
import { type AddSubcommand, text } from '../../core/options.ts';

export function passwordCommand(program: Command, subcommand: AddSubcommand): void {
  subcommand(
    program,
    'reset-password <user>',
    'replace the password of a MongoDBUser',
    async (c, o, [user = '']) =>
      (await import('./password.ts')).resetPassword(c, user, text(o, 'passwordFile')),
  ).option(
    '--password-file <file>',
    'file with the password, or - for standard input (default: generate one)',
  );
}
