/** Declares `belay token`, `belay console` and `belay audit`. */
import { Option } from 'commander';
import { AUDIT_TYPES, ROLES } from '../../../base/access.ts';
import type { CliCommand } from '../../core/command.ts';
import { flag, parseCount, parseMillis } from '../../core/options.ts';

export function accessCommands(program: CliCommand): void {
  program
    .subcommand('console', 'print a single-use link that signs you in to the web console')
    .run(async (context) => (await import('./commands.ts')).consoleLink(context));
  program
    .subcommand('audit [kind] [name]', 'list audit records, newest first')
    .option('--actor <name>', 'only this token or user')
    .addOption(new Option('--type <type>', 'only this type of record').choices(AUDIT_TYPES))
    .option('--since <time>', 'an RFC 3339 time, or an age such as 2h')
    .option('--until <time>', 'an RFC 3339 time, or an age such as 2h')
    .option('--limit <number>', 'maximum number of records', parseCount, 100)
    .option('--continue <id>', 'list the records that precede this one')
    .examples('belay audit --type denial --since 1d', 'belay audit mongodb orders -n shop -o wide')
    .run(async (c, o, ...words) => (await import('./commands.ts')).audit(c, o, words));
}

export function tokenCommands(program: CliCommand): void {
  const token = program.command('token').description('manage API tokens');
  token
    .subcommand('create <name>', 'create an API token')
    .addOption(new Option('--role <role>', 'role of the token').choices(ROLES).default('viewer'))
    .option('--namespaces <a,b>', 'limit the role to these namespaces (default: the whole installation)')
    .option('--ttl <duration>', 'token lifetime (default: no expiry)', parseMillis)
    .run(async (c, o, name) => (await import('./commands.ts')).createToken(c, name, o));
  token
    .subcommand('list', 'list API tokens, without their values')
    .option('--sessions', 'list browser sessions instead')
    .run(async (c, o) => (await import('./commands.ts')).listTokens(c, flag(o, 'sessions')));
  token
    .subcommand('confirm [ids...]', 'enable API tokens and API keys that a restore of the state has disabled')
    .option('--all', 'enable all of them; first revoke those that must not return')
    .run(async (c, o, ...ids) => (await import('./confirm.ts')).confirmTokens(c, ids, flag(o, 'all')));
  token
    .subcommand('revoke <id>', 'revoke an API token or a browser session')
    .run(async (c, _, id) => (await import('./commands.ts')).revokeToken(c, id));
}
