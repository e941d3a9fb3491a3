/** Declares `belay access` and `belay lock-out`. */

import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';
import { collect } from '../../core/options.ts';

/** The common `--token` authenticates, so this one is stored under another name. */
function tokenOption(): Option {
  const option = new Option(
    '--token <id>',
    'id of a token or session, or public key of an API key (repeatable)',
  );
  option.attributeName = () => 'tokens';
  return option.argParser(collect).default([]);
}

export function lockOutCommands(program: CliCommand): void {
  program
    .subcommand('access', 'list the users in MongoDB, and the tokens, keys, client certificates and hosts')
    .summary('list who has access')
    .examples('belay access', 'belay access -n shop -o wide')
    .run(async (c, o) => (await import('./access.ts')).listAccess(c, 'namespace' in o));
  program
    .command('lock-out')
    .description('revoke tokens, and end the passwords and open connections of users')
    .commonOptions({ token: false })
    .option('--user <name>', 'MongoDBUser, or DATABASE/USERNAME of any user (repeatable)', collect, [])
    .addOption(tokenOption())
    .option('--replace-secrets', 'also lock out the users whose passwords the tokens have read or set')
    .option('--plan', 'show what would end, and change nothing')
    .waits("the rotation of system users' passwords", '10m')
    .examples(
      'belay lock-out --user orders-app',
      'belay lock-out --token 3f9c2a71d04be865 --plan',
      'belay lock-out --token 3f9c2a71d04be865 --replace-secrets --user orders/admin.intruder',
    )
    .run(async (c, o) => (await import('./lockOut.ts')).lockOut(c, o));
}
