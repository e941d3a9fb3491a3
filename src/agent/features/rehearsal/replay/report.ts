/** Turns the outcomes of all runs into a report by query shape. */
import { formatCount, formatList } from '../../../../base/units.ts';
import {
  type Effect,
  FINDING_KINDS,
  type Finding,
  type FindingKind,
  MAX_FINDINGS,
  MAX_UNCOMPARED,
  type Measurement,
  type RehearsalReport,
  type SamplingSummary,
} from '../../../../model/kinds/rehearsalReport.ts';
import { type Comparison, compareSample, WORK_FACTOR, wasNotRun } from './compare.ts';
import { MAX_TIME_EXPIRED } from './execute.ts';
import { type Baseline, type Outcome, readBaselines, readRun } from './outcomes.ts';

const REGRESSIONS: ReadonlySet<FindingKind> = new Set(['NewError', 'ResultChanged', 'MoreWork', 'NewSort']);

interface ReportOptions {
  readonly directory: string;
  readonly sampling: SamplingSummary;
  /** The runs after the change. */
  readonly runs: readonly string[];
  /** The collection of the index. The rehearsal fails unless a compared sample uses it. */
  readonly namespace?: string;
  readonly effects?: readonly Effect[];
}

export interface Stage {
  readonly name: string;
  readonly outcomes: readonly Outcome[];
}

export function buildReport({
  directory,
  sampling,
  runs,
  namespace,
  effects,
}: ReportOptions): RehearsalReport {
  if (sampling.samples === 0) return reportOf(sampling, [], [], namespace);
  const stages = runs.map((name) => ({ name, outcomes: readRun(directory, name) }));
  return reportOf(sampling, readBaselines(directory), stages, namespace, effects);
}

interface Compared extends Comparison {
  readonly baseline: Baseline;
  readonly stage: string;
  readonly after: Outcome;
}

const groups = <T>(items: readonly T[], key: (item: T) => unknown): [T, ...T[]][] =>
  [...Map.groupBy(items, key).values()] as [T, ...T[]][];
const bySample = (rows: readonly Compared[]): [Compared, ...Compared[]][] =>
  groups(rows, ({ baseline }) => baseline);
function shapeOf(item: Baseline | Finding): Pick<Finding, 'namespace' | 'operation' | 'shape'> {
  return { namespace: item.namespace, operation: item.operation, shape: item.shape };
}
const shapeKey = (item: Baseline | Finding): string => JSON.stringify(shapeOf(item));
const countShapes = (items: readonly (Baseline | Finding)[]): number => new Set(items.map(shapeKey)).size;
const isEmpty = (outcome: Outcome): boolean => outcome.kind === 'completed' && outcome.documents === 0;
const matchesNothing = ({ baseline, after }: Compared): boolean => isEmpty(baseline.first) && isEmpty(after);
const isCompared = ({ uncompared }: Compared): boolean =>
  uncompared === undefined || uncompared === 'WorkNotCounted';

export function reportOf(
  sampling: SamplingSummary,
  baselines: readonly Baseline[],
  stages: readonly Stage[],
  namespace?: string,
  effects: readonly Effect[] = [],
): RehearsalReport {
  const rows = stages.flatMap((stage) => compareStage(baselines, stage));
  const shapes = groups(rows, ({ baseline }) => shapeKey(baseline));
  const findings = shapes
    .flatMap(findingsOf)
    .sort((a, b) => FINDING_KINDS.indexOf(a.kind) - FINDING_KINDS.indexOf(b.kind) || b.affected - a.affected);
  const uncompared = shapes
    .flatMap((shape) => groups(shape, (row) => row.uncompared))
    .flatMap((same) => {
      const [{ baseline, uncompared: reason }] = same;
      return reason === undefined ? [] : { ...shapeOf(baseline), reason, samples: bySample(same).length };
    })
    .sort((a, b) => b.samples - a.samples);
  const compared = bySample(rows).filter((sample) => sample.every(isCompared));
  const coverage = {
    shapes: countShapes(baselines),
    comparedShapes: countShapes(compared.map(([{ baseline }]) => baseline)),
    comparedSamples: compared.length,
    matchedNothing: compared.filter((sample) => sample.every(matchesNothing)).length,
    regressedShapes: countShapes(findings.filter(({ regression }) => regression)),
    improvedShapes: countShapes(findings.filter(({ kind }) => kind === 'LessWork')),
  };
  return {
    ...verdictOf(coverage, effects, rows, namespace),
    sampling,
    coverage,
    findings: findings.slice(0, MAX_FINDINGS),
    omittedFindings: Math.max(0, findings.length - MAX_FINDINGS),
    effects: [...effects, ...(namespace === undefined ? [] : writeCost(rows, namespace))],
    uncompared: uncompared.slice(0, MAX_UNCOMPARED),
    omittedUncompared: Math.max(0, uncompared.length - MAX_UNCOMPARED),
  };
}

function uses({ namespace, traits }: Baseline, wanted: string): boolean {
  const database = namespace.slice(0, namespace.indexOf('.'));
  return traits?.collections.some((collection) => `${database}.${collection}` === wanted) ?? false;
}

/** A change of work counts only if it shows in the total of the sample's variant: one value may gain what another loses. */
function compareStage(baselines: readonly Baseline[], { name, outcomes }: Stage): Compared[] {
  const rows = baselines.map((baseline, index): Compared => {
    const after = outcomes[index] as Outcome;
    return { ...compareSample(baseline, after), baseline, stage: name, after };
  });
  return groups(rows, ({ baseline }) => baseline.variant).flatMap((variant) => {
    const total = (side: 'before' | 'after'): number =>
      variant.reduce((sum, { work }) => sum + (work?.[side] ?? 0), 0);
    const holds: Partial<Record<FindingKind, boolean>> = {
      MoreWork: total('after') >= WORK_FACTOR * total('before'),
      LessWork: total('before') >= WORK_FACTOR * total('after'),
    };
    // Where the live result is unknown, one match shows that the copy has the variant's data.
    const neverMatches = variant.every(matchesNothing);
    return variant.map((row): Compared => {
      const lacksData = isCompared(row) && matchesNothing(row) && (row.baseline.matched ?? neverMatches);
      return {
        ...row,
        ...(row.work && { differences: row.differences.filter((kind) => holds[kind] ?? true) }),
        ...(lacksData && { uncompared: 'NoMatch' }),
      };
    });
  });
}

function writeCost(rows: readonly Compared[], namespace: string): readonly Effect[] {
  let [before, now] = [0, 0];
  for (const { baseline, after } of rows) {
    if (baseline.namespace !== namespace || baseline.first.kind !== 'completed' || after.kind !== 'completed')
      continue;
    before += baseline.first.work?.keysWritten ?? 0;
    now += after.work?.keysWritten ?? 0;
  }
  const message = `the sampled writes change ${formatCount(now, 'index key')} instead of ${before}`;
  return now === before ? [] : [{ kind: 'WriteCost', regression: false, message }];
}

function findingsOf(shape: readonly Compared[]): Finding[] {
  const size = ({ work }: Compared): number => (work ? Math.abs(work.after - work.before) : 0);
  return FINDING_KINDS.flatMap((kind) => {
    const affected = shape.filter(({ differences }) => differences.includes(kind));
    const [worst] = affected.toSorted((a, b) => size(b) - size(a));
    if (worst === undefined) return [];
    return {
      ...shapeOf(worst.baseline),
      kind,
      regression: REGRESSIONS.has(kind),
      stages: [...new Set(affected.map(({ stage }) => stage))],
      samples: bySample(shape).length,
      affected: bySample(affected).length,
      before: measurementOf(worst.baseline.first),
      after: measurementOf(worst.after),
    };
  });
}

function measurementOf(outcome: Outcome): Measurement {
  if (outcome.kind === 'failed') return { error: outcome.error };
  if (outcome.kind === 'timedOut') return { error: MAX_TIME_EXPIRED, unfinished: 'TimeLimit' };
  if (outcome.kind === 'skipped') return { unfinished: outcome.reason };
  const { documents, work } = outcome;
  return {
    documents,
    ...(work && { docsExamined: work.docsExamined, keysExamined: work.keysExamined, plan: work.plan }),
  };
}

const namesOf = (rows: readonly Compared[]): string =>
  formatList([...new Set(rows.map(({ baseline }) => `${baseline.operation} ${baseline.namespace}`))].sort());

/** Why the absence of regressions proves nothing. Inserts alone never do. */
function failureOf(rows: readonly Compared[], ofAll: string, namespace: string | undefined): string | null {
  const again = 'sample for longer, while the application is in use';
  const queries = rows.filter(({ baseline }) => baseline.operation !== 'insert');
  if (queries.length === 0) return `no query was sampled; ${again}`;
  const improves = ({ work, differences }: Compared): boolean =>
    work !== undefined && differences.includes('LessWork');
  const evidence = bySample(queries)
    .filter((sample) => sample.every((row) => isCompared(row) || improves(row)))
    .flat();
  if (evidence.length === 0)
    return `none ${ofAll} could be compared${queries.length < rows.length ? ', apart from inserts' : ''}`;
  if (namespace !== undefined && !evidence.some(({ baseline }) => uses(baseline, namespace)))
    return `no compared query uses ${namespace}; ${again}`;
  if (evidence.every((row) => matchesNothing(row) && !improves(row)))
    return `no sampled query matched a document in the copy; ${again}`;
  const completed = rows.filter(({ baseline }) => baseline.first.kind === 'completed');
  const isCutShort = groups(completed, ({ baseline, stage }) => stage + shapeKey(baseline)).some((shape) =>
    shape.every(({ after }) => wasNotRun(after)),
  );
  return isCutShort
    ? 'the samples took over twice as long after the change, so some shapes did not run'
    : null;
}

function verdictOf(
  { shapes, comparedShapes, regressedShapes, improvedShapes }: RehearsalReport['coverage'],
  effects: readonly Effect[],
  rows: readonly Compared[],
  namespace: string | undefined,
): Pick<RehearsalReport, 'verdict' | 'message'> {
  const ofAll = `of ${formatCount(shapes, 'sampled query shape')}`;
  const open = namesOf(rows.filter(({ uncompared }) => uncompared !== undefined));
  const gaps = open && `; not fully compared: ${open}`;
  const regressions = [
    ...(regressedShapes > 0 ? [`${regressedShapes} ${ofAll} regressed`] : []),
    ...effects.flatMap(({ regression, message }) => (regression ? message : [])),
  ];
  if (regressions.length > 0) return { verdict: 'Regressions', message: regressions.join('; ') + gaps };
  const failure = failureOf(rows, ofAll, namespace);
  if (failure !== null) return { verdict: 'Failed', message: failure + gaps };
  const improved = improvedShapes > 0 ? `; ${improvedShapes} improved` : '';
  return {
    verdict: 'NoChange',
    message: `no regression in the ${comparedShapes} compared ${ofAll}${improved}${gaps}`,
  };
}
