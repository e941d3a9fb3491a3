/** `belay backup report`. */

import type { BackupReport } from '../../../api/backupReport.ts';
import { formatDuration, formatMoment, type Millis, SECOND } from '../../../base/units.ts';
import { listAll } from '../../core/connection/client.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import type { Options } from '../../core/options.ts';
import { table } from '../../core/output.ts';
import { periodOf } from './period.ts';

const inSeconds = (millis: Millis): string => formatDuration(Math.ceil(millis / SECOND) * SECOND);

function textOf({ database, periods, tests }: BackupReport): string {
  const gaps = periods.filter(({ restorable }) => !restorable);
  const failures = tests.filter(({ result }) => result === 'Failed');
  const periodRows = periods.map(({ from, to, restorable, reason = '' }) => [
    from,
    to,
    restorable ? 'restorable' : 'GAP',
    inSeconds(Date.parse(to) - Date.parse(from)),
    reason,
  ]);
  const testRows = tests.map(({ at, kind, result, backup = '-', storage = '-', recoveryMillis, message }) => [
    formatMoment(Date.parse(at)),
    kind.toLowerCase(),
    result,
    backup,
    storage,
    message ?? (recoveryMillis === undefined ? '' : `recovered in ${inSeconds(recoveryMillis)}`),
  ]);
  return [
    `mongodb/${database}: gaps: ${gaps.length}, proofs and drills: ${tests.length}, failed: ${failures.length}`,
    periods.length === 0
      ? 'No period is recorded in which any time could be restored.'
      : table(['FROM', 'TO', 'STATE', 'LENGTH', 'REASON'], periodRows),
    tests.length === 0
      ? 'No proof or drill is recorded.'
      : table(['TIME', 'TEST', 'RESULT', 'BACKUP', 'STORAGE', 'DETAILS'], testRows),
  ].join('\n\n');
}

export async function report(
  context: Context,
  options: Options,
  database: string | undefined,
): Promise<void> {
  const { client, namespace, terminal } = context;
  const query = periodOf(context, options);
  const names = database
    ? [database]
    : (await listAll(client, 'mongodb', namespace)).map(({ metadata }) => metadata.name);
  const items: BackupReport[] = [];
  for (const name of names)
    items.push(
      await client.call('GET namespaces/{ns}/mongodb/{name}/backup-report', {
        params: { ns: namespace, name },
        query,
      }),
    );
  if (structured(context)) return printData(context, { items });
  terminal.out(items.map(textOf).join('\n\n') || `The namespace ${namespace} has no database.`);
}
