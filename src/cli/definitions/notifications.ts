/** The definitions of `belay notifications`. */
import { type Command, Option } from 'commander';
import { WEBHOOK_FORMATS } from '../../protocol/notifications.ts';
import { type AddSubcommand, examples, text } from './options.ts';

export function notificationCommands(program: Command, subcommand: AddSubcommand): void {
  const group = program.command('notifications').description('send problems and their remedies to webhooks');
  const load = (): Promise<typeof import('../commands/notifications.ts')> =>
    import('../commands/notifications.ts');
  examples(
    subcommand(group, 'set <name>', 'create or replace a destination', async (c, o, [name = '']) =>
      (await load()).setDestination(c, name, text(o, 'urlFile') ?? '', {
        format: text(o, 'format'),
        namespaces: (text(o, 'namespaces') ?? text(o, 'namespace'))?.split(','),
      }),
    )
      .requiredOption('--url-file <file>', 'file with the URL of the webhook, or - for standard input')
      .addOption(
        new Option('--format <format>', 'default: slack for hooks.slack.com, otherwise generic').choices(
          WEBHOOK_FORMATS,
        ),
      )
      .option('--namespaces <a,b>', 'report only the databases of these namespaces'),
    'belay notifications set oncall --url-file webhook.url',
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
