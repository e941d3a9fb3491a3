/** Ends or resumes an adoption. */

import { belay } from '../../../base/commandLine.ts';
import type { MongoDBStatus } from '../../../model/index.ts';
import { getObject } from '../../core/connection/client.ts';
import { type Context, inform, structured } from '../../core/context.ts';
import { confirmPurpose } from '../../core/input/losses.ts';
import { inLine, table } from '../../core/output.ts';
import { type OperationOptions, planOperation, requestOperation } from '../operations/commands.ts';
import { remove } from '../resources/delete.ts';

type Options = OperationOptions;
type Adoption = NonNullable<MongoDBStatus['adoption']>;

export async function finish(context: Context, name: string, options: Options): Promise<void> {
  const object = await getObject(context.client, 'mongodb', context.namespace, name);
  const { adoption } = object.status ?? {};
  if (adoption?.stage === 'AwaitingFinish') {
    // A refusal comes before the question.
    const plan = options.plan ? null : await planOperation(context, name, { type: 'FinishAdoption' });
    const warnings = plan?.warnings.map(({ message }) => inLine(`warning: ${message}`)) ?? [];
    const lines = [...(adoption.dataPath === undefined ? [clientsText(adoption)] : []), ...warnings];
    if (lines.length > 0) inform(context, lines.join('\n'));
    await confirmPurpose(context, plan?.losses, options);
  }
  await requestOperation(context, name, { type: 'FinishAdoption' }, options);
}

function clientsText({ externalMembers, clients }: Adoption): string {
  const seed = inLine(externalMembers.join(', '));
  if (externalMembers.length === 0) return 'No old member is left in the replica set.';
  if (clients === undefined) return `The seed ${seed} does not respond, so its clients are unknown.`;
  const caveat = 'An application that connected earlier may still have the old connection string.';
  if (clients.length === 0) return `No recent client of the seed ${seed} was found. ${caveat}`;
  const rows = clients.map(({ address, application = '', connected }) =>
    [address, application, connected ? 'now' : 'in the last hour'].map(inLine),
  );
  return `Clients of the seed ${seed}:\n${table(['ADDRESS', 'APPLICATION', 'CONNECTED'], rows)}\n${caveat}`;
}

/** The database is deleted only after the operation has proven that the replica set no longer needs it. */
export async function abort(context: Context, name: string, options: Options): Promise<void> {
  await requestOperation(context, name, { type: 'AbortAdoption' }, options);
  if (options.plan) return;
  if (options.wait) {
    // Structured output stays one document.
    const out = structured(context) === null ? context.terminal.out : context.terminal.err;
    // The replica set keeps every write.
    const deletion = { ...options, yes: true, acceptLoss: ['writes'] } as const;
    await remove({ ...context, terminal: { ...context.terminal, out } }, ['mongodb', name], deletion);
  } else
    inform(
      context,
      `afterwards, delete Belay's members: ${belay(context.namespace, 'delete', 'mongodb', name)}`,
    );
}

export const resume = (context: Context, name: string, options: Options): Promise<void> =>
  requestOperation(context, name, { type: 'ResumeAdoption' }, options);
