/** How the risks of a MongoDB show in its status. */
import { formatCount, formatMoment, type Millis } from '../../base/units.ts';
import { warningText } from '../../model/kinds/problemTable.ts';
import { RISK_CODES, type Risk, type RiskCode } from '../../model/kinds/risk.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { EVENT_MESSAGE_LIMIT } from './health.ts';
import { type Reported, reportedIn } from './reported.ts';
import type { Resource, ResourceStatus } from './shapes.ts';

type Problems = Reported['problems'];

const isRisk = ({ code }: Problems[number]): boolean => RISK_CODES.some((own) => own === code);

export const objectOf = ({ metadata }: Resource): string => `MongoDB/${metadata.namespace}/${metadata.name}`;

export const patchRemedy = (
  { metadata }: Resource,
  description: string,
  spec: object,
): Risk['remedies'][number] => ({
  action: 'EditSpec',
  description,
  command: kubectl(
    metadata.namespace,
    'patch',
    'mongodb',
    metadata.name,
    '--type=merge',
    '-p',
    JSON.stringify({ spec }),
  ),
  losesData: false,
});

/** The warnings of a status, without those for the operator's risks. */
export function otherWarnings(status: Loose | undefined): readonly string[] {
  const { problems, warnings } = reportedIn(status);
  const risks = problems.filter(isRisk).map(warningText);
  return warnings.filter((warning) => !risks.includes(warning));
}

/** Replaces the risks in `reported`, because the control plane still repeats them for a moment after they have ended. */
export function withRiskProblems(
  reported: Problems,
  risks: Readonly<Record<RiskCode, readonly Risk[]>>,
  before: Problems,
  now: Millis,
): Problems {
  const problemsOf = (code: RiskCode): Problems =>
    risks[code].map(({ reason, object: subject, message, remedies }) => {
      const known = before.find((problem) => problem.code === code && problem.subject === subject);
      const since = known?.since ?? formatMoment(now);
      return { code, subject, since, message, remedies, details: { reason } };
    });
  return [
    ...problemsOf('DataAtRisk'),
    ...reported.filter((problem) => !isRisk(problem)),
    ...problemsOf('Placement'),
  ];
}

/** The remedies that keep data come first, and those that discard it last. */
export function withRiskRemedies(risks: readonly Risk[], others: readonly unknown[]): readonly unknown[] {
  const own = risks.flatMap(({ reason, remedies }) => remedies.map((remedy) => ({ reason, ...remedy })));
  return [...own.filter((one) => !one.losesData), ...others, ...own.filter((one) => one.losesData)];
}

/** The DataAtRisk condition, which exists only while it is True. */
export function riskCondition(
  status: ResourceStatus,
): { readonly status: 'True'; readonly reason: string; readonly message: string } | undefined {
  const [first, ...others] = status.risks ?? [];
  if (first === undefined) return undefined;
  const more = others.length === 0 ? '' : ` (and ${formatCount(others.length, 'other risk')})`;
  return {
    status: 'True',
    reason: first.reason ?? '',
    message: `${first.message}${more}`,
  };
}

/** With the safest remedy, unless its command would be cut. */
export function riskText({ message, remedies: [first] }: Risk): string {
  const text = `${message}; ${first?.description}: ${first?.command}`;
  return text.length <= EVENT_MESSAGE_LIMIT ? text : `${message}; see status.remedies of the MongoDB`;
}
