/** `belay backup approve`. */

import { type Context, printData, printResult, structured } from '../../core/context.ts';
import { inLine, table } from '../../core/output.ts';

export async function approve(context: Context, name: string | undefined): Promise<void> {
  if (name === undefined) return listApprovals(context);
  const params = { ns: context.namespace, name };
  const result = await context.client.call('POST namespaces/{ns}/backupstorages/{name}/approval', { params });
  await printResult(
    context,
    result,
    inLine(`backupstorages/${name} approved at ${result.location}`),
    `backupstorages/${name}`,
  );
}

async function listApprovals(context: Context): Promise<void> {
  const { items } = await context.client.call('GET storage-approvals');
  if (structured(context)) return printData(context, items);
  if (items.length === 0) return context.terminal.err('no BackupStorage has a password');
  const rows = items.map(({ namespace, name, approval, recordSecrets, location }) => [
    namespace,
    name,
    approval,
    recordSecrets && approval !== 'NotApproved' ? 'yes' : 'no',
    location,
  ]);
  context.terminal.out(table(['NAMESPACE', 'NAME', 'APPROVAL', 'SECRETS', 'LOCATION'], rows));
}
