/** The definitions of `belay api-key`. */
import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';

export function apiKeyCommands(program: CliCommand): void {
  const group = program.command('api-key').description('manage keys for the Ops Manager API');
  group
    .subcommand('create <description>', 'create a programmatic API key')
    .option('--org <name>', 'name or id of the organisation, created if needed (default: "default")')
    .addOption(new Option('--global', 'allow all organisations, and creating them').conflicts('org'))
    .option('--namespaces <a,b>', 'allow only projects in these namespaces')
    .option('--read-only', 'allow no changes and no reading of the automation config')
    .run(async (c, o, description) => (await import('./commands.ts')).createApiKey(c, description, o));
  group
    .subcommand('list', 'list API keys, without their private keys')
    .run(async (c) => (await import('./commands.ts')).listApiKeys(c));
  group
    .subcommand('revoke <public-key>', 'revoke an API key')
    .run(async (c, _, publicKey) => (await import('./commands.ts')).revokeApiKey(c, publicKey));
}
