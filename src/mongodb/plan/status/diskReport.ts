/** Warns that volumes will fill, and says what takes their space. The control plane measures both. */

import { z } from 'zod';
import { attempt } from '../../../base/attempt.ts';
import { type Bytes, formatBytes, formatCount, formatList, MIB } from '../../../base/units.ts';
import { editSpec, manual, type Remedy } from '../../../model/remedies/remedy.ts';
import { type DiskUsage, diskUsage } from '../../../protocol/diskUsage.ts';
import type { MemberView } from '../core/interpret.ts';
import { SPACE_WARNING } from '../core/limits.ts';
import { freeDisk, type PlannerInput } from '../core/planner.ts';
import { type ProblemDraft, problem } from '../core/problems.ts';
import { rebuildRefusal } from '../repair/operations/resync.ts';
import { deleteKeptData } from './space.ts';

export const DISKS_ANNOTATION = 'belay.dev/disks';

const diskReport = z.object({
  at: z.number(),
  /** Bytes per day of the members whose volumes are filling. */
  growth: z.record(z.string(), z.number()),
  /** The member with the least free space, which the other fields describe. */
  member: z.string(),
  freeBytes: z.number(),
  usage: diskUsage.nullable(),
});
export type DiskReport = Readonly<z.output<typeof diskReport>>;

export function diskReportOf(annotations: Readonly<Record<string, string>>): DiskReport | null {
  const text = annotations[DISKS_ANNOTATION];
  return text === undefined ? null : attempt(() => diskReport.parse(JSON.parse(text)), null);
}

/** The warning begins a week before the volume is full. It ends at nine days, so that it does not flap. */
export const isFilling = (freeBytes: Bytes, bytesPerDay: Bytes, wasFilling: boolean): boolean =>
  freeBytes < bytesPerDay * (wasFilling ? 9 : 7);

const OPLOG = 'local.oplog.rs';
/** Well above the least size that MongoDB allows. */
const LARGE_OPLOG: Bytes = 2048 * MIB;
/** Smaller shares of the used space are not named. */
const NOTABLE = 0.02;

/** The current free space decides, so the warning ends as soon as a remedy has worked. */
export function diskWarnings(input: PlannerInput, report: DiskReport | null): readonly ProblemDraft[] {
  if (report === null) return [];
  const filling = input.all
    .flatMap(({ member: { name }, facts }) => {
      const [rate = 0, free = report.freeBytes] = [report.growth[name], facts?.volume?.freeBytes];
      return isFilling(free, rate, true) ? { name, rate, days: free / rate } : [];
    })
    .sort((a, b) => a.days - b.days);
  const view = input.all.find(({ member }) => member.name === report.member);
  const usage = view && report.usage && explain(input, view, report.usage);
  const [first, ...others] = filling;
  if (first === undefined) {
    const { freeBytes = 0, totalBytes = 0 } = view?.facts?.volume ?? {};
    return usage && freeBytes < totalBytes * SPACE_WARNING
      ? [problem('DiskUsage', usage.text, ...usage.remedies)]
      : [];
  }
  const when = first.days < 1 ? 'within a day' : `in about ${formatCount(Math.round(first.days), 'day')}`;
  const next = others.length === 0 ? '' : `, followed by ${formatList(others.map(({ name }) => name))}`;
  const message = `at its growth of ${formatBytes(first.rate)} a day, the volume of ${first.name} will be full ${when}${next}`;
  return [
    problem(
      'DiskFilling',
      usage ? `${message}; ${usage.text}` : message,
      ...filling.map(({ name }) => freeDisk(input, name)),
      ...(usage?.remedies ?? []),
      ...deleteKeptData(input, first.name),
    ),
  ];
}

function explain(
  input: PlannerInput,
  view: MemberView,
  { dataBytes, keptBytes, workBytes, otherBytes, collections }: DiskUsage,
): { readonly text: string; readonly remedies: readonly Remedy[] } {
  const { name: member } = view.member;
  const isNotable = (bytes: Bytes): boolean =>
    bytes > NOTABLE * (dataBytes + keptBytes + workBytes + otherBytes);
  const named = collections.filter(({ bytes }) => isNotable(bytes));
  const parts: (readonly [Bytes, string])[] = [
    ...named.map(({ namespace, bytes, reusableBytes }) => {
      const unused = isNotable(reusableBytes) ? ` (${formatBytes(reusableBytes)} unused)` : '';
      return [bytes, `${namespace === OPLOG ? 'oplog' : namespace}${unused}`] as const;
    }),
    [
      named.reduce((rest, { bytes }) => rest - bytes, dataBytes),
      `${named.length > 0 ? 'other ' : ''}data and journal`,
    ],
    [keptBytes, 'data from before a restore or resync'],
    [workBytes, 'logs and temporary copies'],
    [otherBytes, 'files outside this member'],
  ];
  const sizes = parts
    .filter(([bytes]) => isNotable(bytes))
    .sort(([a], [b]) => b - a)
    .map(([bytes, what]) => `${formatBytes(bytes)} of ${what}`);

  const remedies: Remedy[] = [];
  const sparse = named.filter(({ reusableBytes }) => isNotable(reusableBytes));
  if (sparse.length > 0) {
    const names = formatList(sparse.map(({ namespace }) => namespace));
    remedies.push(manual(`to release the unused space, run compact for ${names} on each member`));
    if (rebuildRefusal(input, view) === null && (view.facts?.volume?.freeBytes ?? 0) > dataBytes)
      remedies.push({
        action: 'ResyncMember',
        member,
        description: `if compact releases too little, resync ${member}`,
      });
  }
  if (named.some(({ namespace, bytes }) => namespace === OPLOG && bytes > LARGE_OPLOG))
    remedies.push(
      editSpec(
        `if a shorter oplog window is enough, lower replication.oplogSizeMB and any storage.oplogMinRetentionHours, and then run compact for ${OPLOG} on each member`,
      ),
    );
  if (named.some(({ namespace }) => namespace !== OPLOG))
    remedies.push(
      manual('if an index or a collection is not needed, drop it; deleting documents releases no disk space'),
    );
  return { text: `the disk of ${member} holds ${sizes.join(', ')}`, remedies };
}
