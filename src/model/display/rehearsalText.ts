/** The wording of a rehearsal, which the API, the CLI and the console share. */
import { formatBytes, formatCount, formatDuration, SECOND } from '../../base/units.ts';
import type { MeasuredIndex, RehearsalSpec, RehearsalStatus } from '../kinds/rehearsal.ts';
import type { Finding, FindingKind, Measurement, UncomparedReason } from '../kinds/rehearsalReport.ts';

type Status = Partial<RehearsalStatus> | null | undefined;

export function changeText(
  { version, indexes }: Pick<RehearsalSpec, 'version' | 'indexes'>,
  status?: Status,
): string {
  if (indexes !== undefined) {
    const changes = indexes.map(({ action, name, key, options }) =>
      [action.toLowerCase(), 'index', name, key, options].filter(Boolean).join(' '),
    );
    return `${changes.join(' and ')} on ${indexes[0]?.collection}`;
  }
  const { fromVersion, toVersion = version, toFCV } = status ?? {};
  const from = fromVersion === undefined ? '' : ` from ${fromVersion}`;
  return `upgrade${from} to ${toVersion}${toFCV === undefined ? '' : `, then FCV ${toFCV}`}`;
}

/** A sample was not fully compared, or a warning limits the result. */
export const isIncomplete = (status: Status): boolean =>
  Boolean(status?.report?.uncompared.length || status?.warnings?.length);

export function regressionCount(status: Status): string {
  const { coverage, effects = [] } = status?.report ?? {};
  return String((coverage?.regressedShapes ?? 0) + effects.filter(({ regression }) => regression).length);
}

/** The state, or the verdict once there is one. */
export function outcomeOf(status: Status): string {
  if (status?.state !== 'Succeeded') return status?.state ?? 'Waiting';
  if (status.report?.verdict === 'Regressions') return 'Regressions';
  return isIncomplete(status) ? 'No regressions, incomplete' : 'No regressions';
}

export function findingText({ kind, before, after }: Finding): string {
  if (after.unfinished !== undefined) return 'no longer completes';
  // Equal counts would otherwise look like no difference, because a report has no values.
  const isSubtle = kind === 'ResultChanged' && before.documents === after.documents;
  return FINDING_TEXT[kind] + (isSubtle ? ' with the same number of documents' : '');
}

export function measurementText(measurement: Measurement): string {
  const { unfinished, error, documents, docsExamined, keysExamined, plan } = measurement;
  if (unfinished !== undefined) return UNCOMPARED_TEXT[unfinished];
  if (error !== undefined) return `error ${error.code} (${error.codeName})`;
  const examined = [
    docsExamined !== undefined && formatCount(docsExamined, 'document'),
    keysExamined !== undefined && formatCount(keysExamined, 'key'),
  ].filter(Boolean);
  return [
    documents !== undefined && formatCount(documents, 'result'),
    examined.length > 0 && `examined ${examined.join(' and ')}`,
    plan,
  ]
    .filter(Boolean)
    .join(', ');
}

const indexText = ({ name, sizeBytes, buildMillis }: MeasuredIndex): string =>
  `${name}, ${formatBytes(sizeBytes)}${buildMillis === undefined ? '' : `, built in ${formatDuration(buildMillis)} on the copy`}`;

/** What was rehearsed, on which data, and how much the verdict covers. */
export function rehearsalFacts({
  spec,
  status,
}: {
  readonly spec: RehearsalSpec;
  readonly status?: Status;
}): readonly (readonly [label: string, value: string])[] {
  const { member, backup, dataAsOf, indexes, report } = status ?? {};
  const { sampling, coverage } = report ?? {};
  const empty = coverage?.matchedNothing ? `, of which ${coverage.matchedNothing} matched no document` : '';
  const facts = {
    Change: changeText(spec, status),
    Copy:
      backup &&
      `on ${member}, from snapshot ${backup}${dataAsOf ? `, with the writes until ${dataAsOf}` : ''}`,
    Sampled:
      sampling &&
      `${formatCount(sampling.samples, 'command')} in ${formatDuration(sampling.seconds * SECOND)}, on ${spec.sampling.secondaries ? 'all members' : 'the primary'}`,
    Compared:
      coverage &&
      `${coverage.comparedShapes} of ${formatCount(coverage.shapes, 'query shape')}; ${formatCount(coverage.comparedSamples, 'sample')}${empty}`,
    'Not tested':
      report &&
      [
        !spec.sampling.secondaries && 'reads on secondaries',
        // The reports of earlier releases have no effects.
        report.effects === undefined && 'inserts, uniqueness, expiry',
        spec.version !== undefined && 'drivers, change streams, administrative commands',
        'bulkWrite, durations, concurrency',
      ]
        .filter(Boolean)
        .join(', '),
    Index: indexes?.map(indexText).join('; '),
  };
  return Object.entries(facts).flatMap(([label, value]) => (value ? [[label, value] as const] : []));
}

/** Turns an index key in the notation of mongosh, `{status: 1}`, into JSON. */
export const withQuotedFields = (key: string): string =>
  key.replace(/"(?:[^"\\]|\\.)*"|([\w.$*]+)(?=\s*:)/g, (whole, field) =>
    field === undefined ? whole : `"${field}"`,
  );

export const FINDING_TEXT: Readonly<Record<FindingKind, string>> = {
  NewError: 'fails after the change',
  ResultChanged: 'has a different result',
  MoreWork: 'examines at least twice as much',
  NewSort: 'sorts in memory after the change',
  UnspecifiedOrder: 'picks or orders documents differently, where the query leaves that open',
  ErrorGone: 'no longer fails',
  LessWork: 'examines at most half as much',
};

export const UNCOMPARED_TEXT: Readonly<Record<UncomparedReason, string>> = {
  Truncated: 'the command is too large to sample',
  NotReplayable: 'it depends on the live server, or cannot run in a transaction',
  FailsBefore: 'it fails with and without the change',
  Nondeterministic: 'its result varies between runs, so it was not compared',
  TooLarge: 'its result or its write is too large',
  TimeLimit: 'it did not finish in time',
  WorkNotCounted:
    'MongoDB does not count what it examines, as for $graphLookup, so only results were compared',
  NoMatch: 'it matches nothing in the copy, where later writes can have changed or deleted its documents',
  KeyTaken: 'another document in the copy has its unique key, so it fails if both exist at the same time',
};
