import type { CliCommand } from '../../core/command.ts';
import { parseCount } from '../../core/options.ts';

export function certificateCommand(program: CliCommand): void {
  const certificate = program.command('certificate').description('issue client certificates');
  certificate
    .subcommand('issue <name>', 'issue a client certificate for a user of a database')
    .requiredOption('--user <name>', 'MongoDBUser or system user')
    .requiredOption('--out <file>', 'new file for the key and the certificate')
    .option('--days <count>', 'validity (default: 90)', parseCount)
    .examples('belay certificate issue orders --user orders-billing --out billing.pem')
    .run(async (c, o, name) => (await import('./commands.ts')).issueCertificate(c, name, o));
}
