/** `belay notifications`. */

import { belay } from '../../../base/commandLine.ts';
import { permanent, usage } from '../../../base/error.ts';
import { formatCount } from '../../../base/units.ts';
import { DEFAULT_INTERVAL } from '../../../protocol/notifications.ts';
import { type Context, inform, printData, printResult, structured } from '../../core/context.ts';
import { readSecretLines } from '../../core/input/secretInput.ts';
import { type Options, text } from '../../core/options.ts';
import { age, table } from '../../core/output.ts';

function paramsOf(name: string): { readonly name: string } {
  if (!name.includes('/')) return { name };
  throw usage(
    'expected the name of a destination, such as oncall',
    'the URL is a secret; pass it with --url-file',
  );
}

function settingsOf(options: Options): Options {
  const { format, from, interval, groupAlerts, remindEvery, threshold: thresholds } = options;
  const namespaces = (text(options, 'namespaces') ?? text(options, 'namespace'))?.split(',');
  const to = text(options, 'to')
    ?.split(',')
    .map((address) => address.trim());
  return { format, namespaces, from, to, interval, groupAlerts, remindEvery, thresholds };
}

export async function setDestination(context: Context, name: string, options: Options): Promise<void> {
  const files = { url: text(options, 'urlFile'), routingKey: text(options, 'routingKeyFile') };
  const params = paramsOf(name);
  if (files.url === undefined && files.routingKey === undefined)
    throw usage('a destination needs --url-file, or for PagerDuty --routing-key-file');
  if (files.url === '-' && files.routingKey === '-')
    throw usage('only one of the URL and the routing key can come from standard input');
  const read = async (file: string | undefined, what: string): Promise<string | undefined> =>
    file === undefined ? undefined : readSecretLines(file, context.io, what).then(([line]) => line);
  const body = {
    ...settingsOf(options),
    url: await read(files.url, 'URL'),
    routingKey: await read(files.routingKey, 'routing key'),
  };
  const destination = await context.client.call('PUT notification-destinations/{name}', { params, body });
  const { format, namespaces, interval = DEFAULT_INTERVAL } = destination;
  const scope = format === 'heartbeat' ? `every ${interval}` : (namespaces?.join(', ') ?? 'all namespaces');
  await printResult(context, destination, `destination ${name} set: ${format}, ${scope}`, name);
  inform(context, `test it: ${belay(null, 'notifications', 'test', name)}`);
}

export async function listDestinations(context: Context): Promise<void> {
  const { terminal } = context;
  const { items } = await context.client.call('GET notification-destinations');
  if (structured(context)) return printData(context, items);
  if (items.length === 0) return terminal.err('no destinations; create one with belay notifications set');
  if (context.output === 'name') return terminal.out(items.map(({ name }) => name).join('\n'));
  const rows = items.map(({ name, format, domain, namespaces, problem, status }) => {
    const [last] = status.delivered;
    const { failure } = status;
    const delivery = failure
      ? `failed ${formatCount(failure.attempts, 'time')}: ${failure.message}; next attempt at ${failure.retryAt}`
      : last
        ? `${age(last.at, context.now())} ago: ${last.summary}${last.warning === undefined ? '' : `; ${last.warning}`}`
        : 'none yet';
    return [
      name,
      format,
      domain || '-',
      namespaces?.join(',') ?? 'all',
      `${status.firing}`,
      `${status.queued}`,
      problem === undefined ? delivery : `cannot deliver: ${problem}`,
    ];
  });
  terminal.out(table(['NAME', 'FORMAT', 'DOMAIN', 'NAMESPACES', 'FIRING', 'QUEUED', 'LAST DELIVERY'], rows));
  const declared = items.flatMap(({ name, declared }) => (declared ? name : []));
  if (declared.length > 0)
    inform(context, `declared in the configuration, and changed only there: ${declared.join(', ')}`);
}

export async function testDestination(context: Context, name: string): Promise<void> {
  const result = await context.client.call('POST notification-destinations/{name}/test', {
    params: paramsOf(name),
  });
  if (result.delivered) return printResult(context, result, result.message, name);
  throw permanent(
    'NotDelivered',
    `the test was not delivered: ${result.message}`,
    'check the receiver, and what the destination was given',
  );
}

export async function removeDestination(context: Context, name: string): Promise<void> {
  await context.client.call('DELETE notification-destinations/{name}', { params: paramsOf(name) });
  await printResult(context, { name }, `destination ${name} removed`, name);
}
