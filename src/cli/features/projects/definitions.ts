/** The definitions of `belay api-key`. */
import { type Command, Option } from 'commander';
import { type AddSubcommand, flag, text } from '../../core/options.ts';

export function apiKeyCommands(program: Command, subcommand: AddSubcommand): void {
  const group = program.command('api-key').description('manage keys for the Ops Manager API');
  subcommand(
    group,
    'create <description>',
    'create a programmatic API key',
    async (c, o, [description = '']) =>
      (await import('./commands.ts')).createApiKey(c, {
        description,
        organization: flag(o, 'global') ? null : text(o, 'org'),
        namespaces: (text(o, 'namespaces') ?? text(o, 'namespace'))?.split(','),
        readOnly: flag(o, 'readOnly'),
      }),
  )
    .option('--org <name>', 'name or id of the organisation, created if needed (default: "default")')
    .addOption(new Option('--global', 'allow all organisations, and creating them').conflicts('org'))
    .option('--namespaces <a,b>', 'allow only projects in these namespaces')
    .option('--read-only', 'allow no changes and no reading of the automation config');
  subcommand(group, 'list', 'list API keys, without their private keys', async (c) =>
    (await import('./commands.ts')).listApiKeys(c),
  );
  subcommand(group, 'revoke <public-key>', 'revoke an API key', async (c, _, [publicKey = '']) =>
    (await import('./commands.ts')).revokeApiKey(c, publicKey),
  );
}
