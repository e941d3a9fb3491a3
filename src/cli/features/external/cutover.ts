/** Ends a migration, or starts its copy again. */

import { belay } from '../../../base/commandLine.ts';
import { DAY, type Millis, SECOND } from '../../../base/units.ts';
import { getObject, listAll } from '../../core/connection/client.ts';
import { type Context, databaseName, inform } from '../../core/context.ts';
import { confirmPurpose, type LossOptions } from '../../core/input/losses.ts';
import { inLine, table } from '../../core/output.ts';
import { cacheCaFile, withCa } from '../connections/connect.ts';
import {
  type OperationOptions,
  type OperationSpec,
  planOperation,
  requestOperation,
} from '../operations/commands.ts';
import { planText } from '../preview/display.ts';

interface CutoverOptions extends Omit<OperationOptions, 'timeout'> {
  /** How long the operation waits for a quiet source. */
  readonly timeout?: Millis;
  readonly force?: boolean;
  readonly waitForClients?: boolean;
  readonly yes?: boolean;
}

/** The operation ends at its own timeout, so the command need not give up first. */
const WAIT_LIMIT: Millis = 2 * DAY;

/** Shows the plan, and asks about its losses. If the control plane refuses the operation, that comes before any question. */
async function review(
  context: Context,
  name: string,
  spec: OperationSpec,
  options: LossOptions,
): Promise<void> {
  const plan = await planOperation(context, name, spec);
  inform(context, `${planText(plan)}\n`);
  await confirmPurpose(context, plan.losses, options);
}

export async function cutover(context: Context, word: string, options: CutoverOptions): Promise<void> {
  const name = databaseName(word);
  const { timeout, force, waitForClients } = options;
  const spec = {
    type: 'Cutover',
    ...(timeout !== undefined && { timeout: `${Math.ceil(timeout / SECOND)}s` }),
    ...(force && { force }),
    ...(waitForClients !== undefined && { waitForClients }),
  };
  if (!options.plan) await review(context, name, spec, options);
  await requestOperation(context, name, spec, { ...options, timeout: WAIT_LIMIT });
  if (options.wait && !options.plan) inform(context, await nextSteps(context, name));
}

async function nextSteps({ client, namespace, io }: Context, name: string): Promise<string> {
  const { spec } = await getObject(client, 'mongodb', namespace, name);
  const params = { ns: namespace, name };
  const connection = await client.call('GET namespaces/{ns}/mongodb/{name}/connection', { params });
  const uri = withCa(connection, connection.tls ? cacheCaFile(connection.caPem, io.env) : null);
  const user = (await listAll(client, 'mongodbusers', namespace)).find(
    (each) => each.spec.mongodbResourceRef.name === name,
  );
  const login = user === undefined ? [['  create a user', 'apply a MongoDBUser; the database has none']] : [];
  const backups =
    spec.backup === undefined ? [['  set up backups', 'add spec.backup; the database has none']] : [];
  return [
    '',
    inLine(`Point your applications at ${uri}`),
    'Next steps',
    table(null, [
      ...login,
      [
        "  get it with a user's password",
        belay(namespace, 'connect', name, '--user', user?.metadata.name ?? 'USER', '--print'),
      ],
      ['  look for writes that still reach the source', belay(namespace, 'describe', 'mongodb', name)],
      ...backups,
      ['  before you shut the source down', 'remove spec.migration, and delete its Secret'],
    ]),
  ].join('\n');
}

export async function restart(context: Context, word: string, options: OperationOptions): Promise<void> {
  const name = databaseName(word);
  const spec = { type: 'RestartMigration' };
  if (!options.plan) await review(context, name, spec, options);
  await requestOperation(context, name, spec, options);
}
