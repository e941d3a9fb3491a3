/** Turns the outcomes of all runs into a report by query shape. */
import {
  FINDING_KINDS,
  type Finding,
  type FindingKind,
  MAX_FINDINGS,
  MAX_UNCOMPARED,
  type Measurement,
  type RehearsalReport,
  type SamplingSummary,
} from '../../../../model/kinds/rehearsalReport.ts';
import { type Comparison, compareSample, WORK_FACTOR } from './compare.ts';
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
}

export interface Stage {
  readonly name: string;
  readonly outcomes: readonly Outcome[];
}

export function buildReport({ directory, sampling, runs, namespace }: ReportOptions): RehearsalReport {
  if (sampling.samples === 0) return reportOf(sampling, [], [], namespace);
  const stages = runs.map((name) => ({ name, outcomes: readRun(directory, name) }));
  return reportOf(sampling, readBaselines(directory), stages, namespace);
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
const shapeOf = ({
  namespace,
  operation,
  shape,
}: Baseline | Finding): Pick<Finding, 'namespace' | 'operation' | 'shape'> => ({
  namespace,
  operation,
  shape,
});
const shapeKey = (item: Baseline | Finding): string => JSON.stringify(shapeOf(item));
const countShapes = (items: readonly (Baseline | Finding)[]): number => new Set(items.map(shapeKey)).size;

export function reportOf(
  sampling: SamplingSummary,
  baselines: readonly Baseline[],
  stages: readonly Stage[],
  namespace?: string,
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
  const compared = bySample(rows).filter((sample) =>
    sample.every((row) => row.uncompared === undefined || row.uncompared === 'WorkNotCounted'),
  );
  const isEmpty = (outcome: Outcome): boolean => outcome.kind === 'completed' && outcome.documents === 0;
  const coverage = {
    shapes: countShapes(baselines),
    comparedShapes: countShapes(compared.map(([{ baseline }]) => baseline)),
    comparedSamples: compared.length,
    matchedNothing: compared.filter((sample) =>
      sample.every(({ baseline, after }) => isEmpty(baseline.first) && isEmpty(after)),
    ).length,
    regressedShapes: countShapes(findings.filter(({ regression }) => regression)),
    improvedShapes: countShapes(findings.filter(({ kind }) => kind === 'LessWork')),
  };
  const isRelevant = compared.some(([{ baseline }]) => namespace === undefined || uses(baseline, namespace));
  return {
    ...verdictOf(coverage, isRelevant, namespace),
    sampling,
    coverage,
    findings: findings.slice(0, MAX_FINDINGS),
    omittedFindings: Math.max(0, findings.length - MAX_FINDINGS),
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
    return variant.map((row) =>
      row.work ? { ...row, differences: row.differences.filter((kind) => holds[kind] ?? true) } : row,
    );
  });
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
  if (outcome.kind !== 'completed') return { error: MAX_TIME_EXPIRED };
  const { documents, work } = outcome;
  return {
    documents,
    ...(work && { docsExamined: work.docsExamined, keysExamined: work.keysExamined, plan: work.plan }),
  };
}

function verdictOf(
  {
    shapes,
    comparedShapes,
    comparedSamples,
    matchedNothing,
    regressedShapes,
    improvedShapes,
  }: RehearsalReport['coverage'],
  isRelevant: boolean,
  namespace: string | undefined,
): Pick<RehearsalReport, 'verdict' | 'message'> {
  const ofAll = `of ${shapes} sampled query ${shapes === 1 ? 'shape' : 'shapes'}`;
  if (regressedShapes > 0)
    return { verdict: 'Regressions', message: `${regressedShapes} ${ofAll} regressed` };
  const again = 'sample for longer, while the application is in use';
  if (shapes === 0) return { verdict: 'Failed', message: `no query was sampled; ${again}` };
  if (comparedSamples === 0) return { verdict: 'Failed', message: `none ${ofAll} could be compared` };
  if (!isRelevant) return { verdict: 'Failed', message: `no compared query uses ${namespace}; ${again}` };
  if (matchedNothing === comparedSamples && improvedShapes === 0)
    return { verdict: 'Failed', message: `no sampled query matched a document in the copy; ${again}` };
  const improved = improvedShapes > 0 ? `; ${improvedShapes} improved` : '';
  return {
    verdict: 'NoChange',
    message: `no regression in the ${comparedShapes} compared ${ofAll}${improved}`,
  };
}
