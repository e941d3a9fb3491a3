/** The definitions of `belay notifications`. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  DEFAULT_INTERVAL,
  DEFAULT_THRESHOLDS,
  DESTINATION_FORMATS,
} from '../../../protocol/notifications.ts';
import { type AddSubcommand, examples, text } from '../../core/options.ts';

const THRESHOLDS = Object.entries(DEFAULT_THRESHOLDS).map(([name, value]) => `${name}=${value}`);

function parseThreshold(given: string, previous: object | undefined): object {
  const [, name = '', value] = /^(\w+)=(.+)$/.exec(given) ?? [];
  if (Object.hasOwn(DEFAULT_THRESHOLDS, name)) return { ...previous, [name]: value };
  throw new InvalidArgumentError(`Expected NAME=VALUE, such as one of ${THRESHOLDS.join(', ')}.`);
}

export function notificationCommands(program: Command, subcommand: AddSubcommand): void {
  const group = program
    .command('notifications')
    .description('send problems and their remedies to webhooks, e-mail and PagerDuty');
  const load = (): Promise<typeof import('./commands.ts')> => import('./commands.ts');
  examples(
    subcommand(group, 'set <name>', 'create or replace a destination', async (c, o, [name = '']) =>
      (await load()).setDestination(
        c,
        name,
        { url: text(o, 'urlFile'), routingKey: text(o, 'routingKeyFile') },
        {
          format: text(o, 'format'),
          namespaces: (text(o, 'namespaces') ?? text(o, 'namespace'))?.split(','),
          from: text(o, 'from'),
          to: text(o, 'to')
            ?.split(',')
            .map((address) => address.trim()),
          interval: text(o, 'interval'),
          remindEvery: text(o, 'remindEvery'),
          thresholds: o['threshold'],
        },
      ),
    )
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
      .option('--from <address>', 'sender of e-mail')
      .option('--to <a,b>', 'recipients of e-mail')
      .option('--interval <duration>', `time between heartbeats (default: ${DEFAULT_INTERVAL})`)
      .option(
        '--remind-every <duration>',
        'repeat critical problems (default: 1h for email and pagerduty, otherwise never)',
      )
      .option('--threshold <name=value>', `repeatable (default: ${THRESHOLDS.join(' ')})`, parseThreshold),
    'belay notifications set oncall --url-file webhook.url',
    'belay notifications set dbas --url-file smtp.url --from belay@example.com --to dba@example.com',
    'belay notifications set pager --routing-key-file pagerduty.key --threshold replicationLag=2m',
    'belay notifications set alive --format heartbeat --url-file heartbeat.url',
  );
  subcommand(group, 'list', 'list the destinations and their delivery state', async (c) =>
    (await load()).listDestinations(c),
  );
  subcommand(group, 'test <name>', 'send a test notification', async (c, _, [name = '']) =>
    (await load()).testDestination(c, name),
  );
  subcommand(
    group,
    'remove <name>',
    'delete a destination and its undelivered notifications',
    async (c, _, [name = '']) => (await load()).removeDestination(c, name),
  );
}
