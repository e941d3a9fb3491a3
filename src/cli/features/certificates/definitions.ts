import type { Command } from 'commander';
import { type AddSubcommand, examples, parseCount } from '../../core/options.ts';

export function certificateCommand(program: Command, subcommand: AddSubcommand): void {
  const certificate = program.command('certificate').description('issue client certificates');
  examples(
    subcommand(
      certificate,
      'issue <name>',
      'issue a client certificate for a user of a database',
      async (c, o, [name = '']) =>
        (await import('./commands.ts')).issueCertificate(c, name, {
          user: String(o['user']),
          out: String(o['out']),
          days: o['days'] as number | undefined,
        }),
    )
      .requiredOption('--user <name>', 'MongoDBUser or system user')
      .requiredOption('--out <file>', 'new file for the key and the certificate')
      .option('--days <count>', 'validity (default: 90)', parseCount),
    'belay certificate issue orders --user orders-billing --out billing.pem',
  );
}
