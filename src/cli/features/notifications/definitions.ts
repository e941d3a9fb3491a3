/** The definitions of `belay notifications`. */
import { InvalidArgumentError, Option } from 'commander';
import {
  DEFAULT_INTERVAL,
  DEFAULT_THRESHOLDS,
  DESTINATION_FORMATS,
} from '../../../protocol/notifications.ts';
import type { CliCommand } from '../../core/command.ts';

const THRESHOLDS = Object.entries(DEFAULT_THRESHOLDS).map(([name, value]) => `${name}=${value}`);

function parseThreshold(given: string, previous: object | undefined): object {
  const [, name = '', value] = /^(\w+)=(.+)$/.exec(given) ?? [];
  if (Object.hasOwn(DEFAULT_THRESHOLDS, name)) return { ...previous, [name]: value };
  throw new InvalidArgumentError(`Expected NAME=VALUE, such as one of ${THRESHOLDS.join(', ')}.`);
}

export function notificationCommands(program: CliCommand): void {
  const group = program
    .command('notifications')
    .description('send problems and their remedies to webhooks, e-mail and PagerDuty');
  const load = (): Promise<typeof import('./commands.ts')> => import('./commands.ts');
  group
    .subcommand('set <name>', 'create or replace a destination')
    .option(
      '--url-file <file>',
      'file with the URL of the webhook, mail server or heartbeat monitor, or - for standard input',
    )
    .option('--routing-key-file <file>', "file with PagerDuty's integration key, or - for standard input")
    .addOption(
      new Option(
        '--format <format>',
        'default: pagerduty with a routing key, email for SMTP, slack for hooks.slack.com, otherwise generic',
      ).choices(DESTINATION_FORMATS),
    )
    .option('--namespaces <a,b>', 'report only the databases of these namespaces')
    .option('--group-alerts', 'send one message for an incident, and more only when it worsens or ends')
    .option('--from <address>', 'sender of e-mail')
    .option('--to <a,b>', 'recipients of e-mail')
    .option('--interval <duration>', `time between heartbeats (default: ${DEFAULT_INTERVAL})`)
    .option(
      '--remind-every <duration>',
      'repeat critical problems (default: 1h for email and pagerduty, otherwise never)',
    )
    .option('--threshold <name=value>', `repeatable (default: ${THRESHOLDS.join(' ')})`, parseThreshold)
    .examples(
      'belay notifications set oncall --url-file webhook.url',
      'belay notifications set dbas --url-file smtp.url --from belay@example.com --to dba@example.com --group-alerts',
      'belay notifications set pager --routing-key-file pagerduty.key --threshold replicationLag=2m',
      'belay notifications set alive --format heartbeat --url-file heartbeat.url',
    )
    .run(async (c, o, name) => (await load()).setDestination(c, name, o));
  group
    .subcommand('list', 'list the destinations and their delivery state')
    .run(async (c) => (await load()).listDestinations(c));
  group
    .subcommand('test <name>', 'send a test notification')
    .run(async (c, _, name) => (await load()).testDestination(c, name));
  group
    .subcommand('remove <name>', 'delete a destination and its undelivered notifications')
    .run(async (c, _, name) => (await load()).removeDestination(c, name));
}
