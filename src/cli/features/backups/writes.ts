/** `belay restore find --writes`. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Writes } from '../../../api/oplogSearch.ts';
import { SECOND } from '../../../base/units.ts';
import { type Context, inform, printData, structured } from '../../core/context.ts';
import { type Options, text } from '../../core/options.ts';
import { inLine, table } from '../../core/output.ts';
import { periodOf } from './period.ts';

const NOT_IN_OPLOG =
  'The oplog does not show reads, sign-ins, failed attempts, or which user has made a write. The server log has the sign-ins.';

async function count(context: Context, options: Options, name: string): Promise<Writes> {
  let period = periodOf(context, options);
  for (let shown = -1; ; await sleep(SECOND)) {
    const report = await context.client.call('GET namespaces/{ns}/mongodb/{name}/writes', {
      params: { ns: context.namespace, name },
      query: { collection: text(options, 'collection'), ...period },
    });
    if (report.done) return report;
    period = { since: Date.parse(report.since), until: Date.parse(report.until) };
    if (report.percent !== shown) inform(context, `reading the oplog: ${report.percent}%`);
    shown = report.percent;
  }
}

export async function listWrites(context: Context, options: Options, name: string): Promise<void> {
  const { terminal } = context;
  const report = await count(context, options, name);
  for (const warning of report.warnings) terminal.err(inLine(`warning: ${warning}`));
  if (structured(context)) return printData(context, report);
  const counts = report.collections.map((each) =>
    [each.namespace, each.inserts, each.updates, each.deletes, each.firstTime, each.lastTime].map(String),
  );
  const changes = report.changes.map(({ time, kind, action, name, position, details }) => [
    time,
    `${kind} ${action}`,
    name,
    position,
    details.join(', '),
  ]);
  const parts = [
    `Searched ${report.since} to ${report.until}; --since and --until select another period.`,
    counts.length === 0
      ? 'No document was written.'
      : table(['COLLECTION', 'INSERTS', 'UPDATES', 'DELETES', 'FIRST', 'LAST'], counts),
    changes.length === 0
      ? 'No user, role, index or collection was changed.'
      : table(['TIME', 'CHANGE', 'NAME', 'POSITION', 'DETAILS'], changes),
    NOT_IN_OPLOG,
  ];
  terminal.out(parts.join('\n\n'));
}
