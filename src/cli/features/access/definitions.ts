/** Definitions of the sign-in flags, `belay console` and `belay audit`. */
import { type Command, Option } from 'commander';
import { AUDIT_TYPES } from '../../../base/access.ts';
import { type AddSubcommand, examples, parseCount } from '../../core/options.ts';

export const signInFlags = (command: Command): Command =>
  command
    .option(
      '--console-url <url>',
      'URL at which browsers reach the control plane (default: the listen address)',
    )
    .option('--trust-proxy <cidr...>', 'proxies whose X-Forwarded-For header gives the client address')
    .option('--oidc-issuer <url>', 'OpenID Connect provider for console sign-in')
    .option('--oidc-client-id <id>', 'client ID; set its secret in BELAY_OIDC_CLIENT_SECRET')
    .option('--oidc-group <mapping...>', 'GROUP=ROLE, or GROUP=ROLE:NAMESPACE,NAMESPACE')
    .option('--oidc-groups-claim <claim>', 'claim that lists the groups (default: groups)')
    .option(
      '--oidc-scopes <scopes>',
      'scopes to request (default: openid, email and, if the provider supports it, groups)',
    );

export function accessCommands(program: Command, subcommand: AddSubcommand): void {
  subcommand(
    program,
    'console',
    'print a single-use link that signs you in to the web console',
    async (context) => (await import('./commands.ts')).consoleLink(context),
  );
  examples(
    subcommand(
      program,
      'audit [kind] [name]',
      'list audit records, newest first',
      async (context, options, words) => (await import('./commands.ts')).audit(context, options, words),
    )
      .option('--actor <name>', 'only this token or user')
      .addOption(new Option('--type <type>', 'only this type of record').choices(AUDIT_TYPES))
      .option('--since <time>', 'an RFC 3339 time, or an age such as 2h')
      .option('--until <time>', 'an RFC 3339 time, or an age such as 2h')
      .option('--limit <number>', 'maximum number of records', parseCount, 100)
      .option('--continue <id>', 'list the records that precede this one'),
    'belay audit --type denial --since 1d',
    'belay audit mongodb orders -n shop -o wide',
  );
}
