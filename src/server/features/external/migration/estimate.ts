/** The size of a source, and how long its migration may take. */
import type { InspectionReport } from '../../../../api/external.ts';
import {
  type Bytes,
  formatBytes,
  formatCount,
  formatList,
  MIB,
  type Millis,
  SECOND,
} from '../../../../base/units.ts';
import type { DatabaseSize } from '../../../../migration/source/contents.ts';
import type { SourceSurvey } from '../../../../migration/source/survey.ts';

/** For copying, indexing and comparing 1 KB documents with two secondary indexes, on a local network. */
const BYTES_PER_SECOND: Bytes = 15 * MIB;
/** To create a collection or an index on a majority of the target. */
const TIME_PER_INDEX: Millis = 100;
/** To observe that the source is quiet, apply its last changes and lift the target's write block. */
const CUTOVER_TIME: Millis = 30 * SECOND;
/** To compare the options and indexes of a collection at the cutover. */
const TIME_PER_COMPARISON: Millis = 2;

export type Estimate = NonNullable<InspectionReport['estimate']>;

/** A database that could not be measured counts as an average one. */
export function totalOf(
  { sizes, databases }: SourceSurvey,
  field: Exclude<keyof DatabaseSize, 'name'>,
): number {
  const measured = sizes.reduce((sum, size) => sum + size[field], 0);
  return sizes.length === 0 ? 0 : Math.round((measured * databases.length) / sizes.length);
}

export const hasFeed = ({ feed }: SourceSurvey): boolean => feed !== null && feed.kind !== 'none';

/** The time series that the feed omits, which the cutover copies again. */
export const recopiedAtCutover = (survey: SourceSurvey): readonly string[] =>
  hasFeed(survey) && survey.feed?.coversSystemCollections === false ? survey.timeseries : [];

const copyTime = (bytes: Bytes): Millis => Math.round((bytes / BYTES_PER_SECOND) * SECOND);

export function estimateOf(survey: SourceSurvey): Estimate {
  const collections = totalOf(survey, 'collections');
  const creationTime = (collections + totalOf(survey, 'indexes')) * TIME_PER_INDEX;
  const durationMillis = 10 * SECOND + copyTime(totalOf(survey, 'dataBytes')) + creationTime;
  const durationBasis = `assumes ${formatBytes(BYTES_PER_SECOND)}/s with verification, and ${TIME_PER_INDEX} ms for each collection and index; your network and disks were not measured`;
  // A feed that reports the system collections also reports every change of the catalog.
  const compared = hasFeed(survey) && survey.feed?.coversSystemCollections ? 0 : collections;
  const cutoverTime = CUTOVER_TIME + compared * TIME_PER_COMPARISON;
  if (!hasFeed(survey))
    return {
      durationMillis,
      durationBasis,
      downtimeMillis: durationMillis + cutoverTime,
      downtimeBasis: 'without a change feed, writes must stop for the whole copy',
    };
  const recopied = recopiedAtCutover(survey);
  const steps = [
    'applies the last writes',
    ...(compared > 0 ? [`compares ${formatCount(compared, 'collection')}`] : []),
    ...(recopied.length > 0
      ? [`copies ${formatCount(recopied.length, 'time series collection')} again`]
      : []),
  ];
  return {
    durationMillis,
    durationBasis,
    downtimeMillis: cutoverTime + (recopied.length === 0 ? 0 : copyTime(survey.timeseriesBytes)),
    downtimeBasis: `the cutover ${formatList(steps)}; add your applications' restart`,
  };
}
